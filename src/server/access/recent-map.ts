/** A bounded map. When it is full, the key that was set longest ago is removed. */
export class RecentMap<Value> extends Map<string, Value> {
  readonly #keysMax: number;

  constructor(keysMax: number) {
    super();
    this.#keysMax = keysMax;
  }

  override set(key: string, value: Value): this {
    this.delete(key);
    const [oldest] = this.keys();
    if (this.size >= this.#keysMax && oldest !== undefined) this.delete(oldest);
    return super.set(key, value);
  }

  /** Whether the key is there. If so, it counts as set now. */
  touch(key: string): boolean {
    const value = this.get(key);
    if (value !== undefined) this.set(key, value);
    return value !== undefined;
  }
}

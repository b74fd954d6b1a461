/**
 * The model of a bucket with documents: what each key may have held at any time. Times are ticks of the auditor. One
 * client writes a key, and leaves it for good after a write whose effect it cannot know. So most keys are certain.
 */

export type Doc = Readonly<Record<string, unknown>>;

/** `endedAt` is Infinity until the effect is certain. */
export interface Span {
  readonly sentAt: number;
  endedAt: number;
}

export interface KeyState extends Span {
  /** Null: the key is absent, or its value is no JSON. No query finds it. */
  doc: Doc | null;
  /** The clocks are wrong, so the key may be gone at any time. */
  readonly mayExpire: boolean;
}

export class DocumentHistory {
  readonly keys = new Map<string, KeyState[]>();
  readonly emptyings: Span[] = [];

  /** Such a write may have gone to either id of the bucket. */
  meetsEmptying(from: number, to: number): boolean {
    return this.emptyings.some(({ sentAt, endedAt }) => sentAt < to && from < endedAt);
  }

  /** The documents that a key may have had between two times. Null stands for none. */
  possible(key: string, from: number, to: number): ReadonlySet<Doc | null> {
    const docs = new Set<Doc | null>();
    const states = this.keys.get(key) ?? [];
    for (let at = states.length - 1; at >= 0; at--) {
      const { doc, mayExpire, sentAt, endedAt } = states[at]!;
      if (sentAt > to) continue;
      if (!this.emptyings.some((one) => endedAt < one.sentAt && one.endedAt < from)) docs.add(doc);
      if (mayExpire || this.meetsEmptying(sentAt, to)) docs.add(null);
      if (endedAt < from) return docs;
    }
    return docs.add(null);
  }

  /** The keys that may have had this value in a field. */
  owners(field: string, value: unknown, from: number, to: number): readonly string[] {
    const has = (doc: Doc | null): boolean => valuesOf(doc, field).includes(value);
    return [...this.keys.keys()].filter((key) => this.possible(key, from, to).values().some(has));
  }

  /** Describes two keys that certainly share a value of the field at this time; null if there are none. */
  duplicateIn(field: string, at: number): string | null {
    const owners = new Map<unknown, string>();
    for (const key of this.keys.keys()) {
      const [doc = null, other] = this.possible(key, at, at);
      for (const value of other === undefined ? valuesOf(doc, field) : []) {
        const owner = owners.getOrInsert(value, key);
        if (owner !== key) return `${owner} and ${key} both have the unique ${field} ${value}`;
      }
    }
    return null;
  }
}

export function valuesOf(doc: Doc | null, field: string): readonly unknown[] {
  return [doc?.[field] ?? []].flat();
}

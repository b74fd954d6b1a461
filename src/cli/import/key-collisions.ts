/**
 * Detects when records with different key fields may get the same key: `{a}:{b}` gives x:y:z for two different pairs, and 1 and
 * "1" are the same text. It judges by the form of the fields, because remembering all keys would take unbounded memory.
 */

/** Text that JSON can also have without quotes. */
const LITERAL = /^(?:true|false|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;

/** Watches one field of a key template through all records. */
export class CollisionCheck {
  readonly #separator: string | null;
  #length: number | null = null;
  #hasUnquoted = false;
  #hasQuotedLiteral = false;

  /** `separator`: the template's text between this field and the next; null for the last field. */
  constructor(separator: string | null) {
    this.#separator = separator;
  }

  /** Adds the field's text in one record. Returns why keys may collide, or null. */
  add(text: string, isQuoted: boolean): string | null {
    const separator = this.#separator;
    this.#length ??= text.length;
    if (isQuoted) this.#hasQuotedLiteral ||= LITERAL.test(text);
    else this.#hasUnquoted = true;
    if (this.#hasUnquoted && this.#hasQuotedLiteral) return "occurs with and without quotes";
    if (separator === null) return null;
    if (separator === "") return text.length === this.#length ? null : "varies in length, and no separator follows it";
    return (text + separator).indexOf(separator) < text.length ? `contains the separator "${separator}"` : null;
  }
}

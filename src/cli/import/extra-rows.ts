/**
 * Recognizes rows of a table that are no records: a repeated header, totals and footnotes. A row is skipped only with
 * proof, because "Total" may be a real key. The proof of a total is that its numbers are the sums of their columns, and
 * that it lacks a cell which every record has; footnotes directly below it go with it. Rows that only look like these
 * are imported. A note names the lines of both.
 */
import type { CellReader } from "./cell-types.ts";
import type { TableLayout } from "./table-layout.ts";

const TOTAL_WORD = "(?:grand |sub-? ?)?totals?|sum|summe|gesamt(?:summe|ergebnis)?|somme|totale|totaal|итого|合計|合计";
const TOTAL = new RegExp(`^(?:${TOTAL_WORD}) ?:?$`, "i");
/** "Total 2026", but also "Total Recall". */
const MAYBE_TOTAL = new RegExp(`^(?:${TOTAL_WORD})(?:$|[ :(])`, "i");
const FOOTNOTE = /^(?:(?:foot)?notes?|sources?|quelle|hinweis)\s*:|^(?:[*†©]|```)|^[([]\d+[)\]]|^\(\d+ rows?\)/i;
/** The last lines of SQL shells and reports, such as "3 rows selected." */
const CLOSING = /^(?:[([]?\d+ (?:rows?|records?)\b|(?:rows|records|(?:row )?count|time|elapsed)\s*:|\\\.$)/i;
const RULE = /^[-=+]{2,}$/;
const FENCE = /^(?:`{3,}|~{3,}) ?\w*$/;
const SENTENCE = /\S+ +\S+ +\S+ +\S/;
const LINES_SHOWN = 10;

class Lines {
  readonly #shown: number[] = [];
  #count = 0;

  add(line: number): void {
    if (++this.#count <= LINES_SHOWN) this.#shown.push(line);
  }

  clear(): void {
    this.#count = 0;
    this.#shown.length = 0;
  }

  /** One note that begins with the lines, or none. */
  notes(what: string): string[] {
    const more = this.#count > LINES_SHOWN ? ` and ${this.#count - LINES_SHOWN} more` : "";
    return this.#count === 0 ? [] : [`${this.#shown.map((line) => `line ${line}`).join(", ")}${more}: ${what}`];
  }
}

export class ExtraRows {
  readonly #cells: CellReader;
  /** The header and the titles above it, as `joined` writes them. */
  readonly #heads: ReadonlySet<string>;
  readonly #sums: number[] = [];
  readonly #repeated = new Lines();
  readonly #skipped = new Lines();
  readonly #suspect = new Lines();
  readonly #fences = new Lines();
  /** The rows without a separator that no wider row has followed yet. */
  readonly #trailing = new Lines();
  /** The columns in which every record so far has a value. */
  #filled: readonly number[];
  #isFenced: boolean;
  #recordCount = 0;
  #isBelowTotal = false;

  constructor({ heads, columns }: TableLayout, cells: CellReader) {
    this.#cells = cells;
    this.#filled = [...columns.keys()];
    // In a list of words, the name of the column may be one of them.
    this.#heads = new Set(columns.length > 1 ? [...heads, columns].map(joined) : []);
    this.#isFenced = heads.some((row) => FENCE.test(joined(row)));
  }

  /** Whether a row repeats the header, as in files that were joined. */
  isHeader(row: readonly string[], line: number): boolean {
    const isRepeated = this.#heads.has(joined(row));
    if (isRepeated) this.#repeated.add(line);
    return isRepeated;
  }

  /** Whether a row is a fence of Markdown around the table. The proof is a fence before the first record. */
  isFence(row: readonly string[], line: number): boolean {
    if (!(this.#isFenced || line === 1) || !FENCE.test(joined(row))) return false;
    this.#isFenced = true;
    this.#fences.add(line);
    return true;
  }

  /** Whether a row that is not empty is a proven total, or a footnote below one. Call it for each row in order. */
  isSummary(row: readonly string[], line: number): boolean {
    const texts = row.map((cell) => cell.trim());
    const labelAt = texts.findIndex((text) => text !== "");
    const label = texts[labelAt]!;
    const numbers = texts.map((text) => Number(this.#cells.numberOf(text) ?? Number.NaN));
    const others = [...texts.keys()].filter((i) => i > labelAt && texts[i] !== "");
    const isTotal = TOTAL.test(label);
    const isFootnote = others.length === 0 && (FOOTNOTE.test(label) || (this.#heads.size > 0 && SENTENCE.test(label)));
    const isClosing = others.length === 0 ? CLOSING.test(label) : texts.every((text) => RULE.test(text));
    const addsUp =
      isTotal && this.#recordCount > 1 && others.length > 0 && others.every((i) => this.#isSum(numbers, i));
    const filled = this.#filled.filter((i) => (texts[i] ?? "") !== "");
    this.#isBelowTotal = filled.length < this.#filled.length && (addsUp || (isFootnote && this.#isBelowTotal));
    if (this.#isBelowTotal) this.#skipped.add(line);
    else if (isFootnote || isClosing || MAYBE_TOTAL.test(label)) this.#suspect.add(line);
    else {
      if (row.length === 1 && this.#heads.size > 0) this.#trailing.add(line);
      else this.#trailing.clear();
      this.#recordCount += 1;
      this.#filled = filled;
      for (const [i, number] of numbers.entries()) this.#sums[i] = (this.#sums[i] ?? 0) + (number || 0);
    }
    return this.#isBelowTotal;
  }

  notes(): string[] {
    return [
      ...this.#repeated.notes("skipped as a repeated header (--all-rows imports it)"),
      ...this.#skipped.notes(
        "skipped as the total of the rows above, or a footnote below it (--all-rows imports them)",
      ),
      ...this.#suspect.notes("read as a record, but may be a total or a footnote; if so, delete its key"),
      ...this.#trailing.notes(
        "read as a record, but has only one cell and may be a closing line; if so, delete its key",
      ),
      ...this.#fences.notes("skipped as a code fence (--all-rows imports it)"),
    ];
  }

  #isSum(numbers: readonly number[], column: number): boolean {
    const sum = this.#sums[column] ?? 0;
    return Math.abs(numbers[column]! - sum) < 1e-9 * Math.abs(sum);
  }
}

/** Spreadsheets omit empty cells at the end of a row. */
function joined(row: readonly string[]): string {
  return row
    .map((cell) => cell.trim())
    .join("\n")
    .trimEnd();
}

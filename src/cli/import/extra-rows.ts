/**
 * Recognizes rows of a table that are no records: a repeated header, totals and footnotes. A row is skipped only with
 * proof, because "Total" may be a real key. The proof of a total is that its numbers are the sums of their columns;
 * footnotes directly below it go with it. Rows that only look like these are imported. A note names the lines of both.
 */
import type { CellReader } from "./cell-types.ts";
import type { TableLayout } from "./table-layout.ts";

const TOTAL_WORD = "(?:grand |sub-? ?)?totals?|sum|summe|gesamt(?:summe|ergebnis)?|somme|totale|totaal|итого|合計|合计";
const TOTAL = new RegExp(`^(?:${TOTAL_WORD}) ?:?$`, "i");
/** "Total 2026", but also "Total Recall". */
const MAYBE_TOTAL = new RegExp(`^(?:${TOTAL_WORD})(?:$|[ :(])`, "i");
const FOOTNOTE = /^(?:(?:foot)?notes?|sources?|quelle|hinweis)\s*:|^(?:[*†©]|```)|^[([]\d+[)\]]|^\(\d+ rows?\)/i;
const SENTENCE = /\S+ +\S+ +\S+ +\S/;
const LINES_SHOWN = 10;

class Lines {
  readonly #shown: number[] = [];
  #count = 0;

  add(line: number): void {
    if (++this.#count <= LINES_SHOWN) this.#shown.push(line);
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
  #recordCount = 0;
  #isBelowTotal = false;

  constructor({ heads, columns }: TableLayout, cells: CellReader) {
    this.#cells = cells;
    // In a list of words, the name of the column may be one of them.
    this.#heads = new Set(columns.length > 1 ? heads.map(joined) : []);
  }

  /** Whether a row repeats the header, as in files that were joined. */
  isHeader(row: readonly string[], line: number): boolean {
    const isRepeated = this.#heads.has(joined(row));
    if (isRepeated) this.#repeated.add(line);
    return isRepeated;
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
    const addsUp =
      isTotal && this.#recordCount > 1 && others.length > 0 && others.every((i) => this.#isSum(numbers, i));
    this.#isBelowTotal = addsUp || (isFootnote && this.#isBelowTotal);
    if (this.#isBelowTotal) this.#skipped.add(line);
    else if (isFootnote || MAYBE_TOTAL.test(label)) this.#suspect.add(line);
    else {
      this.#recordCount += 1;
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

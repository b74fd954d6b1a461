/** The content of a full-screen view as lines of styled text, and the list with a cursor that all views use. No I/O. */

interface Span {
  /** Without control characters. */
  readonly text: string;
  readonly color?: "green" | "yellow" | "red" | "cyan";
  readonly bold?: boolean;
  readonly dimColor?: boolean;
  readonly inverse?: boolean;
}

export type Line = readonly Span[];

export interface Size {
  readonly columns: number;
  readonly rows: number;
}

export interface Screen {
  /** `redraw` is to be called after changes that no key has caused. */
  start(redraw: () => void): void;
  lines(size: Size): readonly Line[];
  /** The last line: the keys that work now. */
  readonly help: string;
  /** While true, `q` is a letter and does not quit. */
  readonly isTyping: boolean;
  /** One character, or up, down, left, right, pageUp, pageDown, home, end, enter, escape, tab, backspace. */
  press(key: string): void;
}

export interface Column<Row> {
  readonly title: string;
  /** The first column takes the free room, so this is its least width. */
  readonly width: number;
  readonly text: (row: Row) => string;
  /** Sorts the largest first. Without it the column is sorted by its text. */
  readonly rank?: (row: Row) => number | null;
}

const FIRST_COLUMN_MAX = 200;
const BY_TEXT = new Intl.Collator("en", { numeric: true });

/** Cuts or pads to a number of terminal cells. */
function fit(text: string, width: number, isLeft: boolean): string {
  const cut = Bun.sliceAnsi(text, 0, width, "…");
  const blanks = " ".repeat(Math.max(0, width - Bun.stringWidth(cut)));
  return isLeft ? cut + blanks : blanks + cut;
}

/** The position from 0 to `last` after a key. */
export function moved(position: number, key: string, pageRows: number, last: number): number {
  const steps: Record<string, number> = {
    up: -1,
    k: -1,
    down: 1,
    j: 1,
    pageUp: -pageRows,
    pageDown: pageRows,
    home: -last,
    end: last,
  };
  return Math.max(0, Math.min(last, position + (steps[key] ?? 0)));
}

/** The text of the first column identifies a row, so the cursor stays on its row when the order changes. */
export class List<Row> {
  rows: readonly Row[] = [];
  readonly #columns: readonly Column<Row>[];
  #shownColumnCount: number;
  #sortedBy: number;
  #isReversed = false;
  #selectedName: string | null = null;
  #top = 0;
  #pageRows = 1;

  constructor(columns: readonly Column<Row>[], sortedBy = 0) {
    this.#columns = columns;
    this.#shownColumnCount = columns.length;
    this.#sortedBy = sortedBy;
  }

  get selected(): Row | undefined {
    const rows = this.#sorted();
    return rows[this.#cursorIn(rows)];
  }

  press(key: string): void {
    if (key === "s") this.#sortedBy = (this.#sortedBy + 1) % this.#shownColumnCount;
    else if (key === "r") this.#isReversed = !this.#isReversed;
    else {
      const rows = this.#sorted();
      const row = rows[moved(this.#cursorIn(rows), key, this.#pageRows, rows.length - 1)];
      if (row !== undefined) this.#selectedName = this.#nameOf(row);
    }
  }

  /** Columns that do not fit are left out, from the last one. */
  lines(size: Size): readonly Line[] {
    const rows = this.#sorted();
    const cursor = this.#cursorIn(rows);
    this.#pageRows = Math.max(1, size.rows - 1);
    this.#top = Math.max(0, cursor - this.#pageRows + 1, Math.min(this.#top, cursor, rows.length - this.#pageRows));
    const widths = this.#columns.map(({ width }) => width);
    const freeCells = (): number => widths.reduce((free, width) => free - width - 1, size.columns - 1);
    while (widths.length > 1 && freeCells() < 0) widths.pop();
    const longest = rows.reduce((most, row) => Math.max(most, Bun.stringWidth(this.#nameOf(row))), widths[0]!);
    widths[0] = Math.max(1, Math.min(FIRST_COLUMN_MAX, longest, widths[0]! + freeCells()));
    this.#shownColumnCount = widths.length;
    const cells = (textOf: (column: Column<Row>, i: number) => string): string =>
      widths.map((width, i) => fit(textOf(this.#columns[i]!, i), width, i === 0)).join(" ");
    const titles = cells(({ title, rank }, i) =>
      i === this.#sortedBy ? `${title}${(rank === undefined) === this.#isReversed ? "▼" : "▲"}` : title,
    );
    const page = rows.slice(this.#top, this.#top + this.#pageRows).map((row, i): Line => {
      const inverse = this.#top + i === cursor;
      return [{ text: `${inverse ? "›" : " "} ${cells(({ text }) => text(row))}`, inverse }];
    });
    return [[{ text: `  ${titles}`, bold: true, color: "cyan" }], ...page];
  }

  #nameOf(row: Row): string {
    return this.#columns[0]!.text(row);
  }

  #cursorIn(rows: readonly Row[]): number {
    const index = rows.findIndex((row) => this.#nameOf(row) === this.#selectedName);
    return Math.max(0, index);
  }

  #sorted(): readonly Row[] {
    const { rank, text } = this.#columns[this.#sortedBy]!;
    const rows = this.rows.toSorted((a, b) =>
      rank === undefined ? BY_TEXT.compare(text(a), text(b)) : (rank(b) ?? -1) - (rank(a) ?? -1),
    );
    return this.#isReversed ? rows.reverse() : rows;
  }
}

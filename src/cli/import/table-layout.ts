/**
 * Finds the separator and the header of a table. The header is the first row that contains the columns named in the
 * options, so titles above it and the `sep=;` of spreadsheets are skipped. The separator is the one with which there is
 * such a row. With `--columns` there is no header, and the separator is the one that gives rows of that width.
 * Comments that begin with `#` may precede the table in any number, and have no say in its separator.
 */

import { parse as parseAtOnce } from "csv-parse/sync";
import { EnvelopeError } from "../../core/errors.ts";
import type { ImportInput } from "./options.ts";

const SEPARATORS = [",", ";", "\t", "|"] as const;
const ROWS_TRIED = 20;
/** A record may begin with `#` too, as a colour or a tag does, but hardly in this way. */
const PLAIN_COMMENT = /^#(?:[\s#]|$)/;
const COMMENTS_ADVICE = "remove the comments, as in grep -v '^#' FILE | … import -";
const COLUMNS_ADVICE = "name the columns with --columns, such as --columns id,name";

/** The options of the parser. */
export function csvForm(separator: string, { quotes }: Pick<ImportInput, "quotes">) {
  const relaxed = { relax_column_count: true, relax_quotes: true, skip_records_with_error: true };
  return { ...relaxed, delimiter: separator, record_delimiter: "\n", quote: quotes === "none" ? null : '"' };
}

export interface TableLayout {
  readonly separator: string;
  /** The rows above the header, and the header, as they are written. With `--columns`, only a line `sep=;`. */
  readonly heads: readonly (readonly string[])[];
  /** How many of the first `heads` are lines of comments. */
  readonly commentCount: number;
  /** A space follows every separator and belongs to no cell. */
  readonly isSpaced: boolean;
  /** Names by position; empty for a column without a name. */
  readonly columns: readonly string[];
  /** Number of first columns whose names are made up here. Their empty cells are left out of a record. */
  readonly unnamedCount: number;
  /** Messages about deviations from the options, and how they are handled. */
  readonly notes: readonly string[];
}

type LayoutInput = Pick<ImportInput, "separator" | "quotes" | "columns" | "allRows">;

/** `sample`: the first lines. `required`: columns that the header must contain. Throws INVALID_ARGUMENT. */
export function tableLayout(sample: string, required: readonly string[], input: LayoutInput): TableLayout {
  const lines = sample.split("\n");
  const end = lines.findIndex((line) => !line.startsWith("#") && line.trim() !== "");
  const marked = lines.slice(
    0,
    lines.slice(0, end < 0 ? undefined : end).findLastIndex((line) => line.startsWith("#")) + 1,
  );
  const triedFrom = (line: number): Tried[] => triedOn(lines.slice(line).join("\n"), input);
  const below = triedFrom(end < 0 ? 0 : marked.length);
  if (input.columns !== undefined) {
    const layout = givenLayout(below, input.columns, required);
    return !input.allRows && areComments(marked, layout, input, end >= 0) ? withComments(layout, marked) : layout;
  }
  const headerFrom = (line: number): TableLayout | null => {
    const tried = triedFrom(line);
    const layout = best(tried, required, (name) => name) ?? best(tried, required, (name) => name.toLowerCase());
    return layout && withComments(layout, lines.slice(0, line));
  };
  // The header may begin with # too, and so may the records below it.
  const layouts = [...new Set(end < 0 ? [0] : [marked.length, Math.max(0, marked.length - 1), 0])].map(headerFrom);
  const found =
    layouts.find((one) => one !== null && one.heads.length === one.commentCount + 1) ??
    layouts.find((one) => one !== null);
  if (found === undefined)
    throw end < 0 && marked.length > ROWS_TRIED ? onlyComments(marked) : noHeader(below, required);
  const twice = found.columns.find((name, i) => name !== "" && found.columns.indexOf(name) !== i);
  if (twice !== undefined) {
    throw new EnvelopeError(
      "INVALID_ARGUMENT",
      `the header (row ${found.heads.length}) names ${twice} twice; if it is a record, ${COLUMNS_ADVICE}`,
    );
  }
  return found;
}

interface Tried {
  readonly separator: string;
  readonly rows: readonly (readonly string[])[];
  readonly hasRowNames: boolean;
}

function triedOn(sample: string, input: LayoutInput): Tried[] {
  return (input.separator === null ? SEPARATORS : [input.separator]).map((separator) => {
    const rows: string[][] = parseAtOnce(sample, { ...csvForm(separator, input), to: ROWS_TRIED });
    return { separator, rows, hasRowNames: hasRowNames(rows, sample, separator) };
  });
}

/**
 * Whether the first lines of a table without a header, which begin with `#`, are comments or records. A line that may
 * be a record is never skipped, so a mixture is refused. `hasEnd`: the sample has other lines below them.
 */
function areComments(
  marked: readonly string[],
  { separator, columns }: TableLayout,
  input: LayoutInput,
  hasEnd: boolean,
): boolean {
  const mayBeRecord = (line: string): boolean => {
    const row: string[] = line.includes('"')
      ? (parseAtOnce(line, csvForm(separator, input))[0] ?? [])
      : line.split(separator);
    const isHeader = row.join().replace(/^#+\s*/, "") === columns.join();
    // A record may lack its last cells.
    const leastCount = PLAIN_COMMENT.test(line) ? columns.length : Math.min(2, columns.length);
    return !isHeader && row.length >= leastCount && row.slice(columns.length).join("") === "";
  };
  const first = marked.filter((line) => line.trim() !== "").slice(0, ROWS_TRIED);
  if (2 * first.filter(mayBeRecord).length >= first.length && !first.some((line) => PLAIN_COMMENT.test(line)))
    return false;
  const wholeAt = marked.findIndex((line) => line.trim() !== "" && mayBeRecord(line));
  if (wholeAt < 0 && hasEnd) return true;
  if (wholeAt < 0) throw onlyComments(marked);
  const doubt = `line ${wholeAt + 1} begins with # like a comment, but has the cells of a record`;
  throw new EnvelopeError("INVALID_ARGUMENT", `${doubt}; ${COMMENTS_ADVICE}, or say --all-rows if there are none`);
}

function onlyComments({ length }: readonly string[]): EnvelopeError {
  const problem = `the first ${length} lines begin with #, and no table was found below them`;
  return new EnvelopeError("INVALID_ARGUMENT", `${problem}; ${COMMENTS_ADVICE}`);
}

/** `layout` is that of the lines below the comments. */
function withComments(layout: TableLayout, comments: readonly string[]): TableLayout {
  if (comments.length === 0) return layout;
  const heads = [...comments.map((line) => line.split(layout.separator)), ...layout.heads];
  const note = `the comments up to line ${comments.length} are skipped, and do not count as rows`;
  return { ...layout, heads, commentCount: comments.length, notes: [note, ...layout.notes] };
}

function givenLayout(tried: readonly Tried[], columns: readonly string[], required: readonly string[]): TableLayout {
  const missing = required.find((name) => !columns.includes(name));
  if (missing !== undefined) throw new EnvelopeError("INVALID_ARGUMENT", `--columns has no column ${missing}`);
  const whole = ({ rows }: Tried): Tried["rows"] => rows.filter((row) => row.length === columns.length);
  const count = (one: Tried): number => (columns.length > 1 ? whole(one).length : 0);
  // A comma is the likeliest of the separators to be text, so it loses a tie.
  const chosen = tried.toReversed().sort((a, b) => count(b) - count(a) || width(b) - width(a))[0]!;
  const isNarrow = width(chosen) > 0 && width(chosen) < columns.length;
  const notes = isNarrow ? [`warning: --columns has ${columns.length} names, but the first rows have fewer cells`] : [];
  if (count(chosen) > 0 && tried.some((one) => one !== chosen && count(one) === count(chosen)))
    notes.push(`warning: several separators fit, and ${JSON.stringify(chosen.separator)} is used; see --separator`);
  const heads = chosen.rows.slice(0, 1).filter((row) => /^sep=.$/.test(row.join(chosen.separator)));
  const [first = "", ...others] = chosen.rows[heads.length] ?? [];
  if (count(chosen) > 0 && /^[^`~]/.test(first) && others.join("") === "")
    notes.push(`warning: row ${heads.length + 1} is read as a record, but has only one cell and may be a title`);
  const isSpaced = count(chosen) > 0 && whole(chosen).every(isSpacedRow);
  return { separator: chosen.separator, heads, commentCount: 0, isSpaced, columns, unnamedCount: 0, notes };
}

function isSpacedRow(row: readonly string[]): boolean {
  return row.length > 1 && row.slice(1).every((cell) => cell.startsWith(" "));
}

/** Whether a name has the form of the value below it, as a1 above a2. */
function isLikeValue(name: string, below = ""): boolean {
  const formOf = (cell: string): string => cell.trim().replace(/^\S+@\S+$|[\da-f-]{24,}|\d+/gi, "0");
  return formOf(name).includes("0") && formOf(name) === formOf(below);
}

/**
 * R's write.table begins each row with its name, and gives that column no cell in the header. A separator inside a cell
 * also makes a row too long, so the names must be quoted as R quotes them, or be the numbers of the rows between tabs.
 */
function hasRowNames(
  [header = [], ...rows]: readonly (readonly string[])[],
  sample: string,
  separator: string,
): boolean {
  // The sample may end inside its last row.
  const whole = sample.endsWith("\n") ? rows : rows.slice(0, -1);
  if (!whole.every((row) => row.length === header.length + 1) || whole.every((row) => row.at(-1) === "")) return false;
  if (separator === "\t" && whole.every(([name], i) => name === String(i + 1))) return true;
  return sample.startsWith(`"${header.join(`"${separator}"`)}"\n"`);
}

/** Gives names to the first columns if they have none, as the index of pandas and the row names of R. */
function named(header: readonly string[]): string[] {
  const first = header.findIndex((name) => name.trim() !== "");
  return header.map((name, i) => (i < first && !header.includes(`column${i + 1}`) ? `column${i + 1}` : name));
}

/** Among the separators with a valid header, the one with the most columns. */
function best(
  tried: readonly Tried[],
  required: readonly string[],
  form: (name: string) => string,
): TableLayout | null {
  const candidates = tried.map(({ separator, rows, hasRowNames }) => {
    const headers = rows.map((row, i) => (i === 0 && hasRowNames ? ["", ...row] : row));
    const titleRows = headers.findIndex((row) =>
      required.every((key) => named(row).some((name) => form(name.trim()) === form(key))),
    );
    return { separator, rows, titleRows, header: headers[titleRows] };
  });
  // Below the header of a regular table, a cell such as a;id;b is no header.
  const regular = candidates.filter(({ rows, titleRows }) => titleRows >= 0 && isRegular(rows.slice(titleRows)));
  const titleRowsMax = Math.min(...regular.map(({ titleRows }) => titleRows));
  let found: TableLayout | null = null;
  let isLikeRecord = false;
  for (const { separator, rows, titleRows, header } of candidates) {
    if (header === undefined || titleRows > titleRowsMax || header.length <= (found?.columns.length ?? 0)) continue;
    const notes: string[] = [];
    const columns = named(header).map((written) => {
      const name = written.trim();
      const key = required.find((one) => form(one) === form(name)) ?? name;
      if (key !== name) notes.push(`column ${name} is read as ${key}`);
      return key;
    });
    if (titleRows > 0) notes.push(`the header is row ${titleRows + 1}; the rows above it are skipped`);
    // Columns other than the first and the key are often named after years or dates.
    isLikeRecord = [0, columns.indexOf(required[0]!)].some((i) =>
      isLikeValue(header[i] ?? "", rows[titleRows + 1]?.[i]),
    );
    const isSpaced = isSpacedRow(header);
    const unnamedCount = header.findIndex((name) => name.trim() !== "");
    found = { separator, isSpaced, heads: rows.slice(0, titleRows + 1), commentCount: 0, columns, unnamedCount, notes };
  }
  if (found === null || !isLikeRecord) return found;
  const doubt = `row ${found.heads.length} looks like a record, which would not be imported if it were taken for the header`;
  const ifHeader =
    found.columns.length > 1 ? "A first row with these names is skipped" : "If it is a header, remove it";
  throw new EnvelopeError("INVALID_ARGUMENT", `${doubt}; ${COLUMNS_ADVICE}. ${ifHeader}`);
}

/** Whether the rows from a header on have several cells, and most of them as many as it has. */
function isRegular([header = [], ...rows]: Tried["rows"]): boolean {
  return header.length > 1 && 2 * rows.filter((row) => row.length === header.length).length > rows.length;
}

function noHeader(tried: readonly Tried[], required: readonly string[]): EnvelopeError {
  const [widest] = [...tried].sort((a, b) => width(b) - width(a));
  const header = widest?.rows.find((row) => row.length === width(widest))?.map((name) => name.trim()) ?? [];
  const asked = required.filter((name) => !header.includes(name)).join(" and ");
  const seen = header.length === 0 ? "the input is empty" : `the header seems to be ${header.slice(0, 8).join(", ")}`;
  const advice = header.length === 0 ? "" : `; if there is none, ${COLUMNS_ADVICE}`;
  return new EnvelopeError("INVALID_ARGUMENT", `no column ${asked} in the first ${ROWS_TRIED} rows: ${seen}${advice}`);
}

function width({ rows }: Tried): number {
  return Math.max(0, ...rows.map((row) => row.length));
}

/**
 * Tables with a header row (CSV, TSV): each row becomes a JSON object with the names of the header. Line ends become
 * LF, even inside cells, so that the result does not depend on the program that saved the table.
 */
import { isUtf8 } from "node:buffer";
import { pipeline, Readable } from "node:stream";
import { parse } from "csv-parse";
import { parse as parseAtOnce } from "csv-parse/sync";
import { EMPTY_BYTES, plainBytes, utf8 } from "../../core/bytes/bytes.ts";
import type { CellReader } from "./cell-types.ts";
import { ExtraRows } from "./extra-rows.ts";
import { type InputRecord, type InputRecords, RECORD_BYTES_MAX, TOO_LONG } from "./input-record.ts";
import type { ImportInput } from "./options.ts";
import { peek } from "./peek.ts";
import type { KeyTemplate } from "./record-key.ts";
import { csvForm, type TableLayout, tableLayout } from "./table-layout.ts";
import { NOT_UTF8 } from "../text-encoding.ts";
import { textLines } from "./text-lines.ts";

const SAMPLE_BYTES = 64 * 1024;
const BATCH_ROWS = 256;
const LF = utf8("\n");
const QUOTE = 0x22;
const SPACE = 0x20;

export interface TableOptions extends Pick<ImportInput, "separator" | "quotes" | "allRows" | "columns"> {
  readonly key: KeyTemplate;
  /** An export has no totals or footnotes, whatever its keys are called. */
  readonly isExport: boolean;
  readonly cells: CellReader;
  readonly note: (text: string) => void;
}

interface ParsedRow {
  readonly record: readonly string[];
  readonly raw: string;
  /** Number of lines read up to the end of the row. */
  readonly info: { readonly lines: number };
}

export async function* tableRecords(source: AsyncGenerator<Uint8Array>, options: TableOptions): InputRecords {
  const badLines = new Map<number, string>();
  const { head, chunks } = await peek(withLineFeeds(source, badLines), SAMPLE_BYTES);
  const layout = tableLayout(new TextDecoder().decode(head), requiredColumns(options), options);
  unquote(head, layout.commentCount);
  for (const note of layout.notes) options.note(note);
  survey(head, layout, options);
  const form = {
    ...csvForm(layout.separator, options),
    ltrim: layout.isSpaced,
    info: true,
    raw: true,
    max_record_size: RECORD_BYTES_MAX,
  };
  const rows = parse(form);
  let fault: string | null = null;
  rows.on("skip", (error) => {
    fault = error?.message ?? "unreadable";
  });
  // An error of the source is thrown by the loop below.
  pipeline(Readable.from(chunks), rows, () => undefined);
  const reader = new RowReader(layout, options);
  let batch: InputRecord[] = [];
  let rowNumber = 0;
  let endLine = 0;
  for await (const row of rows) {
    const { info } = row as ParsedRow;
    rowNumber += 1;
    const line = endLine + 1;
    const isRecord = rowNumber > layout.heads.length;
    const bad = takeProblem(badLines, line, info.lines);
    // A title in another encoding does no harm.
    const problem = (isRecord || bad === TOO_LONG ? bad : null) ?? reader.quoteProblem(row as ParsedRow, line);
    if (problem !== null) batch.push({ line, bytes: EMPTY_BYTES, problem });
    else if (isRecord) batch.push(reader.recordOf((row as ParsedRow).record, line));
    endLine = info.lines;
    if (batch.length < BATCH_ROWS) continue;
    yield batch;
    batch = [];
  }
  if (fault !== null) batch.push({ line: endLine + 1, bytes: EMPTY_BYTES, problem: `no row from here on: ${fault}` });
  for (const note of reader.extras.notes()) options.note(note);
  yield batch;
}

/** Overwrites the quotation marks in the first lines, so that the parser cannot join a comment with the rows below. */
function unquote(head: Uint8Array, lineCount: number): void {
  for (let at = 0, line = 0; line < lineCount && at < head.length; at++) {
    if (head[at] === LF[0]) line += 1;
    else if (head[at] === QUOTE) head[at] = SPACE;
  }
}

/** The sample has a fixed length, so that the result does not depend on how the input is divided into chunks. */
function survey(head: Uint8Array, { separator, heads, columns }: TableLayout, options: TableOptions): void {
  const sample = head.subarray(0, head.lastIndexOf(LF[0]!, SAMPLE_BYTES - 1) + 1);
  const rows: string[][] = parseAtOnce(new TextDecoder().decode(sample), csvForm(separator, options));
  for (const row of rows.slice(heads.length))
    for (const [i, column] of columns.entries()) options.cells.survey(column, row[i] ?? "");
}

/** Turns the rows below the header into records, in order. */
class RowReader {
  readonly extras: ExtraRows;
  readonly #layout: TableLayout;
  readonly #options: TableOptions;
  /** Each of these notes is given once. */
  readonly #noted = new Set<string>();

  constructor(layout: TableLayout, options: TableOptions) {
    this.extras = new ExtraRows(layout, options.cells);
    this.#layout = layout;
    this.#options = options;
  }

  quoteProblem({ record, raw }: ParsedRow, line: number): string | null {
    if (this.#options.quotes !== null || !raw.includes('"')) return null;
    const finding = quoteFinding(record, raw, line, this.#layout);
    if (finding?.isRefused === false) this.#noteOnce("quotes", `warning: line ${line}: ${finding.text}`);
    return finding?.isRefused === true ? finding.text : null;
  }

  recordOf(cells: readonly string[], line: number): InputRecord {
    const { allRows, isExport } = this.#options;
    const without = (problem: string | null): InputRecord => ({ line, bytes: EMPTY_BYTES, problem });
    if (cells.every((cell) => cell.trim() === "")) return without(null);
    if (!allRows && this.extras.isHeader(cells, line)) return without(null);
    if (!allRows && this.extras.isFence(cells, line)) return without(null);
    if (!allRows && !isExport && this.extras.isSummary(cells, line)) return without(null);
    const fields = this.#fieldsOf(cells, line);
    return typeof fields === "string" ? without(fields) : { line, bytes: utf8(`{${fields.join(",")}}`), problem: null };
  }

  /** The fields in JSON, or the problem of the row. */
  #fieldsOf(cells: readonly string[], line: number): string[] | string {
    const { columns, unnamedCount } = this.#layout;
    const nameless = cells.findIndex((cell, i) => cell !== "" && (columns[i] ?? "") === "");
    if (nameless >= 0) return `column ${nameless + 1} has a value and no name in the header`;
    const fields: string[] = [];
    for (const [i, name] of columns.entries()) {
      // Spreadsheets omit empty cells at the end of a row.
      const cell = cells[i] ?? "";
      if (name === "" || (i < unnamedCount && cell === "")) continue;
      if (i < unnamedCount) this.#noteOnce(name, `column ${i + 1} has no name in the header, and is read as ${name}`);
      const value = this.#options.cells.read(name, cell, line);
      if ("problem" in value) return value.problem;
      fields.push(`${JSON.stringify(name)}:${value.json}`);
    }
    return fields;
  }

  #noteOnce(topic: string, note: string): void {
    if (!this.#noted.has(topic)) this.#options.note(note);
    this.#noted.add(topic);
  }
}

/** The key address.city is a field in the column address if that holds JSON, and otherwise the name of a column. */
function requiredColumns({ key, cells }: TableOptions): string[] {
  const ofKey = key.paths.map(({ text, steps }) => {
    const first = String(steps[0]);
    return steps.length === 1 || cells.typeOf(first) === "json" ? first : text;
  });
  return [...ofKey, ...cells.columns];
}

/** Ends every line with LF. Lines that are dropped for their length, or are not UTF-8, are added to `badLines`. */
async function* withLineFeeds(
  source: AsyncGenerator<Uint8Array>,
  badLines: Map<number, string>,
): AsyncGenerator<Uint8Array> {
  for await (const lines of textLines(source)) {
    for (const { line, bytes, problem } of lines) {
      if (problem !== null || !isUtf8(bytes)) badLines.set(line, problem ?? NOT_UTF8);
    }
    yield plainBytes(Buffer.concat(lines.flatMap(({ bytes }) => [bytes, LF])));
  }
}

/** Removes these lines from `badLines`, and returns the first problem among them. */
function takeProblem(badLines: Map<number, string>, first: number, last: number): string | null {
  let problem: string | null = null;
  for (let line = first; line <= last && badLines.size > 0; line++) {
    problem ??= badLines.get(line) ?? null;
    badLines.delete(line);
  }
  return problem;
}

// Finds quotation marks that have joined cells or rows by mistake. The parser accepts a stray mark, because tables
// without quoting have them as text. But such a mark at the start of a cell makes the parser read on to the next one.

const ADVICE = "double each quotation mark inside a quoted cell, or say --quotes none if no cell is quoted";

export interface QuoteFinding {
  readonly text: string;
  /** If not, the row is stored as CSV defines it, with a warning. */
  readonly isRefused: boolean;
}

/** `raw`: the text from which the cells were parsed. `line`: where it begins. */
function quoteFinding(cells: readonly string[], raw: string, line: number, layout: TableLayout): QuoteFinding | null {
  const { separator, columns } = layout;
  const lines = raw.replace(/\n$/, "").split("\n");
  const isShort = cells.length < columns.length && cells.some((cell) => cell.includes(separator));
  const joined = lines.length > 1 ? `lines ${line} to ${line + lines.length - 1} into one row` : "cells";
  // The parser keeps both marks of a cell that continues after its closing mark.
  const broken = cells.find((cell) => cell.startsWith('"') && !raw.includes(`"${cell.replaceAll('"', '""')}"`));
  if (broken !== undefined) {
    if (broken.includes('\\"'))
      return { text: 'CSV writes a quotation mark in a cell as "", not as \\"', isRefused: true };
    if (broken.includes("\n") || (isShort && broken.includes(separator))) {
      return { text: `a stray quotation mark joins ${joined}: ${ADVICE}`, isRefused: true };
    }
  }
  if (lines.length === 1 && !isShort) return null;
  // The row is valid CSV. It is suspect if its lines would be complete rows without the quoting.
  const filled = lines.filter((one) => one.trim() !== "");
  const rowCount = filled.filter((one) => separatorsIn(one, layout) === columns.length - 1).length;
  const hidden = cells.reduce((sum, cell) => sum + separatorsIn(cell, layout), 0);
  // Text seldom has tabs.
  const isTabbed = separator === "\t" && hidden > 0;
  if (!isTabbed && ((hidden === 0 && columns.length > 1) || 2 * rowCount <= filled.length)) return null;
  // Programs that write commas or semicolons do quote, so a valid row of such a table is never refused.
  const isRefused =
    !",;".includes(separator) && lines.length > 1 && rowCount === filled.length && (isTabbed || hidden > 1);
  const text = `quotation marks join ${joined}, and may be stray: say --quotes none if no cell is quoted`;
  return { text: `${text}, or --quotes csv if the marks are right`, isRefused };
}

/** A comma or semicolon before a space is punctuation. */
function separatorsIn(text: string, { separator, isSpaced }: TableLayout): number {
  const pieces = text.split(separator).slice(1);
  return separator === "\t" || isSpaced ? pieces.length : pieces.filter((piece) => !piece.startsWith(" ")).length;
}

/**
 * Tables with a header row (CSV, TSV): each row becomes a JSON object with the names of the header. Line ends become LF, even
 * inside cells, so that the result does not depend on the program that saved the table.
 */
import { pipeline, Readable } from "node:stream";
import { EMPTY_BYTES, utf8 } from "../../core/bytes.ts";
import { parse } from "../../../lib/vendor/csv.js";
import type { CellReader } from "./cell-types.ts";
import { type InputRecord, type InputRecords, RECORD_BYTES_MAX, TOO_LONG } from "./input-record.ts";
import { peek } from "./peek.ts";
import { CSV_FORM, type TableLayout, tableLayout } from "./table-layout.ts";
import { NOT_UTF8, strictText } from "./text-encoding.ts";
import { textLines } from "./text-lines.ts";
import type { KeyTemplate } from "./record-key.ts";

const SAMPLE_BYTES = 64 * 1024;
const BATCH_ROWS = 256;
const LF = utf8("\n");

export interface TableOptions {
  readonly key: KeyTemplate;
  /** Null: detected. */
  readonly separator: string | null;
  readonly cells: CellReader;
  readonly note: (text: string) => void;
}

interface ParsedRow {
  readonly record: readonly Uint8Array[];
  /** Number of lines read up to the end of the row. */
  readonly info: { readonly lines: number };
}

export async function* tableRecords(source: AsyncGenerator<Uint8Array>, options: TableOptions): InputRecords {
  const longLines: number[] = [];
  const { head, chunks } = await peek(withLineFeeds(source, longLines), SAMPLE_BYTES);
  const layout = tableLayout(new TextDecoder().decode(head), requiredColumns(options), options.separator);
  for (const note of layout.notes) options.note(note);
  const form = {
    ...CSV_FORM,
    delimiter: layout.separator,
    ltrim: layout.isSpaced,
    encoding: null,
    info: true,
    max_record_size: RECORD_BYTES_MAX,
  };
  const rows = parse(form);
  let fault: string | null = null;
  rows.on("skip", (error) => {
    fault = error?.message ?? "unreadable";
  });
  // An error of the source is thrown by the loop below.
  pipeline(Readable.from(chunks), rows, () => undefined);
  let batch: InputRecord[] = [];
  let rowNumber = 0;
  let endLine = 0;
  for await (const row of rows) {
    const { record, info } = row as ParsedRow;
    rowNumber += 1;
    const isTooLong = longLines.some((line) => line > endLine && line <= info.lines);
    if (isTooLong) batch.push({ line: endLine + 1, bytes: EMPTY_BYTES, problem: TOO_LONG });
    else if (rowNumber > layout.titleRows + 1) batch.push(recordOf(record, endLine + 1, layout, options.cells));
    endLine = info.lines;
    if (batch.length < BATCH_ROWS) continue;
    yield batch;
    batch = [];
  }
  if (fault !== null) batch.push({ line: endLine + 1, bytes: EMPTY_BYTES, problem: `no row from here on: ${fault}` });
  yield batch;
}

function recordOf(cells: readonly Uint8Array[], line: number, layout: TableLayout, { read }: CellReader): InputRecord {
  const bad = (problem: string): InputRecord => ({ line, bytes: EMPTY_BYTES, problem });
  const texts: string[] = [];
  for (const cell of cells) {
    const text = strictText(cell);
    if (text === null) return bad(NOT_UTF8);
    texts.push(text);
  }
  if (texts.every((text) => text.trim() === "")) return { line, bytes: EMPTY_BYTES, problem: null };
  const nameless = texts.findIndex((text, i) => text !== "" && (layout.columns[i] ?? "") === "");
  if (nameless >= 0) return bad(`column ${nameless + 1} has a value and no name in the header`);
  const fields: string[] = [];
  for (const [i, name] of layout.columns.entries()) {
    if (name === "") continue;
    // Spreadsheets omit empty cells at the end of a row.
    const value = read(name, texts[i] ?? "");
    if ("problem" in value) return bad(value.problem);
    fields.push(`${JSON.stringify(name)}:${value.json}`);
  }
  return { line, bytes: utf8(`{${fields.join(",")}}`), problem: null };
}

/** The key address.city is a field in the column address if that holds JSON, and otherwise the name of a column. */
function requiredColumns({ key, cells }: TableOptions): string[] {
  const ofKey = key.paths.map(({ text, steps }) => {
    const first = String(steps[0]);
    return steps.length === 1 || cells.typeOf(first) === "json" ? first : text;
  });
  return [...ofKey, ...cells.columns];
}

/** Ends every line with LF. The numbers of dropped lines are added to `longLines`. */
async function* withLineFeeds(source: AsyncGenerator<Uint8Array>, longLines: number[]): AsyncGenerator<Uint8Array> {
  for await (const lines of textLines(source)) {
    for (const { line, problem } of lines) if (problem !== null) longLines.push(line);
    yield Buffer.concat(lines.flatMap(({ bytes }) => [bytes, LF]));
  }
}

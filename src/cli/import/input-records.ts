/**
 * The records of an input in any format: JSON lines, a JSON array, indented objects, or a table with a header. The
 * format follows from `--format`, the first characters, or the file's name.
 */

import { CSV_HEADER } from "../export/export-format.ts";
import { CellReader } from "./cell-types.ts";
import { featuresOf, hasKeyedFeatures } from "./geo-json.ts";
import { type InputFile, openInput } from "./input-file.ts";
import type { InputRecords } from "./input-record.ts";
import { jsonMembers, jsonValues } from "./json-values.ts";
import type { ImportInput, InputFormat } from "./options.ts";
import { peek } from "./peek.ts";
import { type KeyTemplate, keyTemplate } from "./record-key.ts";
import { tableRecords } from "./table-records.ts";
import { utf8Chunks } from "../text-encoding.ts";
import { textLines } from "./text-lines.ts";

const SNIFFED_BYTES = 4096;
const TABLE_NAME = /\.(csv|tsv|tab)(\.(gz|zst))?$/i;
const JSON_OBJECT = /^\{\s*"[^"\r\n]*"\s*:/;
const QUOTED_CELL = /(?<=^|[,;\n])"(?:[^"]|"")*(?:"(?=[,;\r\n]|$)|$)/g;
/** A first line that ends inside its object, in a way in which the next line continues it. */
const CONTINUED_OBJECT = /^\{[^\r\n]*(?:[[{:,][ \t]*[\r\n]|[\r\n]\s*[,\]}])/;
/** JSON lines have this, and a single JSON value cannot. */
const NEXT_OBJECT = /\}\s*[\r\n]\s*\{/;
const LINES_NAME = /\.(jsonl|ndjson)(\.(gz|zst))?$/i;
const JSON_NAME = /\.(jsonl?|ndjson)(\.(gz|zst))?$/i;

export interface InputReader extends Pick<InputFile, "fraction"> {
  records(): InputRecords;
}

/** Throws as `openInput` does. */
export async function openRecords(
  input: ImportInput,
  key: KeyTemplate | null,
  note: (text: string) => void,
): Promise<InputReader> {
  const file = await openInput(input.file);
  const records = recordsOf(file.chunks(), input, key, note);
  return { fraction: file.fraction, records: () => records };
}

/**
 * The records of an input that is open already; `key` is null for an export and with `--keyed`. Throws
 * INVALID_ARGUMENT for invalid types at once.
 */
export function recordsOf(
  source: AsyncGenerator<Uint8Array>,
  input: ImportInput,
  key: KeyTemplate | null,
  note: (text: string) => void,
): InputRecords {
  const cells = new CellReader(input, note, key === null);
  const table = { ...input, key: key ?? keyTemplate("key"), isExport: key === null, cells, note };
  async function* records(): InputRecords {
    if (input.keyed) return yield* jsonMembers(utf8Chunks(source, input.encoding));
    const { head, chunks } = await peek(utf8Chunks(source, input.encoding), SNIFFED_BYTES);
    const start = new TextDecoder().decode(head);
    const format = input.format ?? (input.columns ? "csv" : formatOf(start, input.file));
    if (format !== "csv" && input.null) note("warning: --null is for tables, and does not change JSON");
    if (format === "csv") yield* tableRecords(chunks, table);
    else if (!input.format && key !== null && hasKeyedFeatures(start, key)) {
      note("the input is GeoJSON, so its records are the elements of the array features");
      yield* jsonValues(featuresOf(chunks));
    } else yield* format === "json" ? jsonValues(chunks) : textLines(chunks);
  }
  return records();
}

function formatOf(head: string, path: string): InputFormat {
  const text = head.trimStart();
  // `export` writes any format under any name.
  if (text.startsWith(CSV_HEADER) || (TABLE_NAME.test(path) && !JSON_OBJECT.test(text))) return "csv";
  // An object that continues after its first line is indented.
  if (text.startsWith("[") || /^\{\s*[\r\n]/.test(text)) return "json";
  if (JSON_OBJECT.test(text) && CONTINUED_OBJECT.test(text) && !NEXT_OBJECT.test(text) && !LINES_NAME.test(path))
    return "json";
  // A line inside a quoted cell may begin with a brace too.
  return /^\s*\{/m.test(text.replace(QUOTED_CELL, "")) || text === "" || JSON_NAME.test(path) ? "jsonl" : "csv";
}

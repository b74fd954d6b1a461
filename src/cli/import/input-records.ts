/**
 * The records of an input in any format: JSON lines, a JSON array, indented objects, or a table with a header. The format follows
 * from `--format`, the first character, or the file's name.
 */
import type { ImportInput, InputFormat } from "./options.ts";
import { cellReader } from "./cell-types.ts";
import { type InputFile, openInput } from "./input-file.ts";
import type { InputRecords } from "./input-record.ts";
import { textLines } from "./text-lines.ts";
import { jsonValues } from "./json-values.ts";
import { peek } from "./peek.ts";
import { tableRecords } from "./table-records.ts";
import { utf8Chunks } from "./text-encoding.ts";
import type { KeyTemplate } from "./record-key.ts";

const SNIFFED_BYTES = 4096;
const TABLE_NAME = /\.(csv|tsv|tab)(\.(gz|zst))?$/i;
const JSON_NAME = /\.(jsonl?|ndjson)(\.(gz|zst))?$/i;

export interface InputReader extends Pick<InputFile, "fraction"> {
  records(): InputRecords;
}

/** Throws as `openInput` does. */
export async function openRecords(
  input: ImportInput,
  key: KeyTemplate,
  note: (text: string) => void,
): Promise<InputReader> {
  const file = await openInput(input.file);
  const records = recordsOf(file.chunks(), input, key, note);
  return { fraction: file.fraction, records: () => records };
}

/** The records of an input that is open already. Throws INVALID_ARGUMENT for invalid types at once. */
export function recordsOf(
  source: AsyncGenerator<Uint8Array>,
  input: ImportInput,
  key: KeyTemplate,
  note: (text: string) => void,
): InputRecords {
  const cells = cellReader(input.types, input.decimalComma);
  async function* records(): InputRecords {
    const { head, chunks } = await peek(utf8Chunks(source, input.encoding), SNIFFED_BYTES);
    const format = input.format ?? formatOf(new TextDecoder().decode(head), input.file);
    if (format === "csv") yield* tableRecords(chunks, { key, separator: input.separator, cells, note });
    else yield* format === "json" ? jsonValues(chunks) : textLines(chunks);
  }
  return records();
}

function formatOf(head: string, path: string): InputFormat {
  if (TABLE_NAME.test(path)) return "csv";
  const text = head.trimStart();
  // An object that continues after its first line is indented.
  if (text.startsWith("[") || /^\{\s*[\r\n]/.test(text)) return "json";
  return /^\s*\{/m.test(text) || text === "" || JSON_NAME.test(path) ? "jsonl" : "csv";
}

/**
 * Reads what `export` writes: JSON lines, CSV, or SET commands in RESP. A position is the number of records and their
 * CRC-32, so that a resumed import notices another input.
 */
import { resolve } from "node:path";
import { type Reply, replyText } from "../../resp/reply.ts";
import { ReplyReader } from "../../resp/reply-reader.ts";
import { text, utf8 } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { openInput } from "../input-file.ts";
import type { InputRecord, InputRecords } from "../input-record.ts";
import { recordsOf } from "../input-records.ts";
import type { ImportInput } from "../options.ts";
import { peek } from "../peek.ts";
import { NOT_UTF8 } from "../../text-encoding.ts";
import { entryOfRow, exportFields } from "../../export/export-format.ts";
import type { KeyEntry } from "../../export/key-entry.ts";
import type { KeyBatch, KeySource, SourceOptions } from "./key-source.ts";
import { textIn } from "../../../core/text/shown-bytes.ts";

const RESP_START = /^\*\d+\r\n\$/;
const NEEDS_KEY = "only an export can be imported without --key, which names the field that is the key";
const NO_ROW = "not a record of an export, which has key and value, and besides only expiresAt and encoding";
const MS_OF_OPTION = new Map(Object.entries({ PXAT: 1, EXAT: 1000, PX: 1, EX: 1000 }));

/** Entries, and messages about records that are none. */
type Found = AsyncGenerator<readonly (KeyEntry | string)[]>;

export async function openExportSource(input: ImportInput, { note }: SourceOptions): Promise<KeySource> {
  const file = await openInput(input.file);
  async function* found(): Found {
    const { head, chunks } = await peek(file.chunks(), 16);
    if (RESP_START.test(text(head.subarray(0, 16)))) yield* commandsOf(chunks, input.file);
    else if (head.length > 0) yield* rowsOf(recordsOf(chunks, input, null, note));
  }
  return {
    name: resolve(input.file),
    whyStale: async () => null,
    batches: (position) => batchesAfter(found(), position ?? "0:0"),
    fraction: file.fraction,
    close: () => undefined,
  };
}

async function* batchesAfter(found: Found, position: string): AsyncGenerator<KeyBatch> {
  const doneCount = Number.parseInt(position, 10);
  const otherInput = new EnvelopeError("INVALID_ARGUMENT", "the checkpoint was written for another input");
  let count = 0;
  let crc = 0;
  for await (const records of found) {
    const entries: KeyEntry[] = [];
    const problems: string[] = [];
    for (const record of records) {
      count += 1;
      if (typeof record !== "string") crc = crc32(record.value, crc32(record.key, crc));
      if (count === doneCount && `${count}:${crc}` !== position) throw otherInput;
      if (count <= doneCount) continue;
      if (typeof record === "string") problems.push(record);
      else entries.push(record);
    }
    if (count > doneCount) yield { entries, problems, position: `${count}:${crc}` };
  }
  if (count < doneCount) throw otherInput;
}

async function* rowsOf(batches: InputRecords): Found {
  let isFirst = true;
  try {
    for await (const records of batches) {
      yield records.flatMap((record) => {
        const row = rowOf(record);
        if (row === null) return [];
        if (isFirst && row === NO_ROW) throw new EnvelopeError("INVALID_ARGUMENT", `line ${record.line} is ${NO_ROW}`);
        isFirst = false;
        return [typeof row === "string" ? `line ${record.line}: ${row}` : row];
      });
    }
  } catch (cause) {
    if (!(cause instanceof EnvelopeError) || cause.code !== "INVALID_ARGUMENT") throw cause;
    throw new EnvelopeError(cause.code, `${cause.message} (${NEEDS_KEY})`);
  }
}

/** Null for a blank line. */
function rowOf({ bytes, problem }: InputRecord): KeyEntry | string | null {
  const json = textIn(bytes);
  if (problem !== null || json === null) return problem ?? NOT_UTF8;
  if (json.trim() === "") return null;
  try {
    const row = exportFields(JSON.parse(json));
    return row === null ? NO_ROW : entryOfRow(row);
  } catch (cause) {
    if (cause instanceof SyntaxError) return "not JSON";
    throw cause;
  }
}

async function* commandsOf(chunks: AsyncGenerator<Uint8Array>, file: string): Found {
  const reader = new ReplyReader();
  let count = 0;
  const damaged = (): EnvelopeError => new EnvelopeError("CORRUPTION", `${file} is damaged or ends inside a command`);
  const parse = (chunk: Uint8Array): Reply[] => {
    const commands: Reply[] = [];
    try {
      reader.push(chunk, (command) => commands.push(command));
    } catch (cause) {
      throw cause instanceof EnvelopeError ? damaged() : cause;
    }
    return commands;
  };
  for await (const chunk of chunks) {
    yield parse(chunk).map((command) => {
      count += 1;
      return entryOfCommand(command) ?? `command ${count}: not SET with a key, a value and at most an expiry`;
    });
  }
  // One more value comes out by itself only if the last command is complete.
  if (parse(utf8("+\r\n"))[0]?.kind !== "status") throw damaged();
}

function entryOfCommand(command: Reply): KeyEntry | null {
  const [name, key, value, ...rest] = command.kind === "array" ? command.items : [];
  if (name === undefined || replyText(name)?.toUpperCase() !== "SET") return null;
  if (key?.kind !== "bytes" || value?.kind !== "bytes") return null;
  if (rest.length === 0) return { key: key.bytes, value: value.bytes, expiryMs: 0 };
  const [option = "", time] = rest.map((word) => replyText(word)?.toUpperCase());
  const ms = Number(time) * (MS_OF_OPTION.get(option) ?? 0);
  if (rest.length !== 2 || !Number.isSafeInteger(ms) || ms <= 0) return null;
  const expiry = option.endsWith("AT") ? { expiryMs: ms } : { expiryMs: Date.now() + ms, expirySlackMs: ms };
  return { key: key.bytes, value: value.bytes, ...expiry };
}

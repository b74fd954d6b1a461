/**
 * Reads what `export` writes: JSON lines, CSV, or commands in RESP. A position is the number of records and their
 * CRC-32, so that a resumed import notices another input. It never lies inside a collection.
 */
import { resolve } from "node:path";
import { parseIfJson } from "../../../core/text/exact-json.ts";
import { type Reply, replyText } from "../../resp/reply.ts";
import { ReplyReader } from "../../resp/reply-reader.ts";
import { equalBytes, text, utf8 } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { InputFile } from "../input-file.ts";
import { type InputRecord, type InputRecords, KEYED_ADVICE, TOO_LONG } from "../input-record.ts";
import { recordsOf } from "../input-records.ts";
import type { ImportInput } from "../options.ts";
import { peek } from "../peek.ts";
import { NOT_UTF8 } from "../../text-encoding.ts";
import { entryOfRow, exportFields } from "../../export/export-format.ts";
import { CollectionAssembler } from "../../export/collection-commands.ts";
import { entryOfPiece } from "../../export/collection-parts.ts";
import { type KeyEntry, shownKey } from "../../export/key-entry.ts";
import type { KeyBatch, KeySource, SourceOptions } from "./key-source.ts";
import { textIn } from "../../../core/text/shown-bytes.ts";

const RESP_START = /^\*\d+\r\n\$/;
const NEEDS_KEY = "only an export can be imported without --key, which names the field that is the key";
const NO_ROW = "not a record of an export, which has key and value, and besides only expiresAt and encoding";
const NO_COMMAND = "not SET with a key, a value and at most an expiry, nor part of a collection as export writes it";
const MS_OF_OPTION = new Map(Object.entries({ PXAT: 1, EXAT: 1000, PX: 1, EX: 1000 }));

/** Entries, and messages about records that are none. */
type Found = AsyncGenerator<readonly (KeyEntry | string)[]>;

export function openExportSource(input: ImportInput, { note }: SourceOptions, file: InputFile): KeySource {
  let isLog = false;
  async function* found(): Found {
    const { head, chunks } = await peek(file.chunks(), 16);
    isLog = RESP_START.test(text(head.subarray(0, 16)));
    if (isLog) yield* commandsOf(chunks, input.file);
    else if (head.length > 0) yield* rowsOf(recordsOf(chunks, input, null, note));
  }
  return {
    name: resolve(input.file),
    isLog: () => isLog,
    whyStale: async () => null,
    batches: (position) => batchesAfter(wholeCollections(found()), position ?? "0:0"),
    fraction: file.fraction,
    close: () => undefined,
  };
}

/** Ends a collection that lacks a piece with that problem, and drops its later pieces. */
async function* wholeCollections(found: Found): Found {
  let open = null as { readonly key: Uint8Array; readonly index: number } | null;
  let broken = null as Uint8Array | null;
  const unfinished = (): KeyEntry[] => {
    if (open === null) return [];
    const { key, index } = open;
    [open, broken] = [null, key];
    return [entryOfPiece(key, 0, { part: `its part ${index + 1} is missing`, index, isLast: true })];
  };
  for await (const records of found) {
    yield records.flatMap((record) => {
      if (typeof record === "string" || record.piece === undefined)
        return open === null ? record : [...unfinished(), record];
      const { key, piece } = record;
      const continues = open?.index === piece.index && equalBytes(open.key, key);
      const before = continues ? [] : unfinished();
      if (continues || piece.index === 0) {
        open = piece.isLast ? null : { key, index: piece.index + 1 };
        return [...before, record];
      }
      const isReported = broken !== null && equalBytes(broken, key);
      broken = key;
      return isReported ? before : [...before, `${shownKey(key)}: its part ${piece.index} is missing`];
    });
  }
  yield unfinished();
}

async function* batchesAfter(found: Found, position: string): AsyncGenerator<KeyBatch> {
  const doneCount = Number.parseInt(position, 10);
  const otherInput = new EnvelopeError("INVALID_ARGUMENT", "the checkpoint was written for another input");
  let count = 0;
  let crc = 0;
  let reached = { count, crc };
  for await (const records of found) {
    const stored: KeyEntry[] = [];
    const entries: KeyEntry[] = [];
    const problems: string[] = [];
    for (const record of records) {
      count += 1;
      if (typeof record !== "string") crc = crc32(record.key, crc);
      // The consumers of a stream in RESP get the present time.
      if (typeof record !== "string" && !isStream(record)) crc = crc32(record.value, crc);
      if (typeof record === "string" || record.piece?.isLast !== false) reached = { count, crc };
      if (count === doneCount && `${count}:${crc}` !== position) throw otherInput;
      if (typeof record !== "string") (count > doneCount ? entries : stored).push(record);
      else if (count > doneCount) problems.push(record);
    }
    if (count > doneCount) yield { stored, entries, problems, position: `${reached.count}:${reached.crc}` };
    else if (stored.length > 0) yield { stored, entries, problems, position };
  }
  if (count < doneCount) throw otherInput;
}

function isStream({ piece }: KeyEntry): boolean {
  return typeof piece?.part === "object" && piece.part.type === "stream";
}

async function* rowsOf(batches: InputRecords): Found {
  let isFirst = true;
  try {
    for await (const records of batches) {
      yield records.flatMap((record) => {
        const row = rowOf(record);
        if (row === null) return [];
        if (isFirst && row === NO_ROW)
          throw new EnvelopeError("INVALID_ARGUMENT", `line ${record.line} is ${NO_ROW}; ${KEYED_ADVICE}`);
        const advice = isFirst && row === TOO_LONG ? `; ${KEYED_ADVICE}` : "";
        isFirst = false;
        return [typeof row === "string" ? `line ${record.line}: ${row}${advice}` : row];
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
  const record = parseIfJson(json);
  if (record === undefined) return "not JSON";
  const row = exportFields(record);
  return row === null ? NO_ROW : entryOfRow(row);
}

async function* commandsOf(chunks: AsyncGenerator<Uint8Array>, file: string): Found {
  const [reader, collections] = [new ReplyReader(), new CollectionAssembler()];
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
    yield parse(chunk).flatMap((command): (KeyEntry | string)[] => {
      count += 1;
      const entry = entryOfCommand(command);
      if (entry !== null) return [...collections.close(), entry];
      return collections.take(wordsOf(command)) ?? [`command ${count}: ${NO_COMMAND}`];
    });
  }
  // One more value comes out by itself only if the last command is complete.
  if (parse(utf8("+\r\n"))[0]?.kind !== "status") throw damaged();
  yield collections.close();
}

function wordsOf(command: Reply): Uint8Array[] {
  const items = command.kind === "array" ? command.items : [];
  return items.every((item) => item.kind === "bytes") ? items.map(({ bytes }) => bytes) : [];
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

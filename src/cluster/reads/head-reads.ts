/**
 * Answers reads of collections from the memtables. A page that a later command has written has a greater revision than
 * the head, so such a read goes to the shard, like one that needs a table or many pages. Main thread only.
 */
import type { MemtableReader } from "../../bridge/memtable/memtable-reader.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { INCOMPLETE } from "../../keys/collections/collection.ts";
import { type PageReader, readCollection } from "../../keys/collections/reading.ts";
import { PAGE_KEY_BYTES, writePageKey } from "../../record/collections/page-format.ts";
import type { Result } from "../../record/result.ts";
import { copiedValue, VersionKind } from "../../record/version.ts";
import type { ShardPort } from "../link/shard-port.ts";
import type { KeyRead } from "./read-batch.ts";

const KEY = new Uint8Array(PAGE_KEY_BYTES);

/** The newest page in a memtable, with its revision; null if only a table can have it. */
export function peekPage({ memtables }: Pick<ShardPort, "memtables">, bucket: number, id: string, number: number) {
  const space = pageSpaceOf(bucket);
  writePageKey(id, number, KEY);
  const found = memtables.find(space, KEY, 0, KEY.length, murmur3(KEY, 0, KEY.length, space));
  if (found === null || found.kind === VersionKind.tombstone) return null;
  return copiedValue(found);
}

export class HeadReads implements PageReader {
  clockMs = 0;
  /** A command reads four times as much. */
  readonly valueBytesMax = 16 * 1024;
  readonly #port: ShardPort;
  #bucket = 0;

  constructor(port: ShardPort) {
    this.#port = port;
  }

  /** Null if the shard has to answer. `head` is invalid afterwards. */
  read(head: MemtableReader, read: KeyRead, nowMs: number): Result | null {
    this.clockMs = nowMs;
    this.#bucket = read.bucket;
    const result = readCollection(head, read, this);
    return result === INCOMPLETE || (result.kind === "error" && result.code === "TOO_LARGE") ? null : result;
  }

  page(_key: string, id: string, number: number): Uint8Array | null {
    return peekPage(this.#port, this.#bucket, id, number);
  }
}

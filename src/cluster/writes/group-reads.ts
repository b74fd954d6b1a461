/**
 * Reading a consumer group stores consumers and pending entries. It must still work in a full bucket, because the
 * workers empty it. The stream bounds the pending entries, and an allowance bounds the consumers. Main thread only.
 */
import { byteString } from "../../core/bytes/bytes.ts";
import { callKeys } from "../../keys/collections/commands.ts";
import { plainCommands } from "../../keys/command-keys.ts";
import type { Command } from "../../record/command-format.ts";
import { consumerIn } from "./collection-growth.ts";

const CONSUMER_EXTRA_BYTES = 16;
const ALLOWANCE_BYTES_MIN = 16 * 1024;
/** This also bounds the memory of the allowance. */
const ALLOWANCE_BYTES_MAX = 1024 * 1024;
const ALLOWANCE_SHARE = 1 / 16;

export interface GroupRead {
  /** A hash of stream, group and consumer. */
  readonly id: number | bigint;
  /** The bytes of the consumer, if it is new. */
  readonly byteCount: number;
}

export function groupReadsIn(command: Command): GroupRead[] {
  const reads: GroupRead[] = [];
  for (const { type, value } of plainCommands(command)) {
    const names = consumerIn(type, value);
    if (names === null) continue;
    const byteCount = names.length + CONSUMER_EXTRA_BYTES;
    for (const key of callKeys(value)) reads.push({ id: Bun.hash(`${names} ${byteString(key)}`), byteCount });
  }
  return reads;
}

/** The consumers that have read since the bucket became full. */
export class ConsumerAllowance {
  readonly #seen = new Set<GroupRead["id"]>();
  #byteCount = 0;

  admits({ id, byteCount }: GroupRead, quotaBytes: number): boolean {
    if (this.#seen.has(id)) return true;
    const bytesMax = Math.min(ALLOWANCE_BYTES_MAX, Math.max(ALLOWANCE_BYTES_MIN, quotaBytes * ALLOWANCE_SHARE));
    if (this.#byteCount + byteCount > bytesMax) return false;
    this.#byteCount += byteCount;
    this.#seen.add(id);
    return true;
  }
}

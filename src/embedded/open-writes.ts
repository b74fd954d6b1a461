/**
 * The program's writes that have no answer yet. An asynchronous read may bypass the node's queues only if it cannot
 * overtake one of them. Writes of one key are counted by a hash of the key; a collision only makes a read slower. Main
 * thread.
 */
import { murmur3 } from "../core/bytes/murmur3.ts";
import { isWrite } from "../server/binary/key-commands.ts";
import { mayWrite } from "../server/binary/rights.ts";
import type { BinaryRequest } from "../wire/binary-request-format.ts";

const KEY_SLOTS = 4096;
/** The slot of batches and of changes to buckets. */
const ANY_KEY = KEY_SLOTS;
const NO_WRITE = -1;

export class OpenWrites {
  count = 0;
  readonly #counts = new Uint32Array(KEY_SLOTS + 1);

  /** Counts the request if it writes. Returns the argument for `remove`. */
  add(request: BinaryRequest): number {
    const slot = slotOf(request);
    this.#change(slot, 1);
    return slot;
  }

  addKey(key: Uint8Array): number {
    const slot = keySlot(key, key.length);
    this.#change(slot, 1);
    return slot;
  }

  remove(slot: number): void {
    this.#change(slot, -1);
  }

  /** Whether an open write may change the key in the first `keyEnd` bytes of `key`. */
  mayChange(key: Uint8Array, keyEnd: number): boolean {
    return this.count > 0 && this.#counts[ANY_KEY]! + this.#counts[keySlot(key, keyEnd)]! > 0;
  }

  #change(slot: number, by: number): void {
    if (slot === NO_WRITE) return;
    this.#counts[slot]! += by;
    this.count += by;
  }
}

function slotOf(request: BinaryRequest): number {
  if (request.type === "operation") {
    const { operation } = request;
    return isWrite(operation) ? keySlot(operation.key, operation.key.length) : NO_WRITE;
  }
  return mayWrite(request) ? ANY_KEY : NO_WRITE;
}

function keySlot(key: Uint8Array, keyEnd: number): number {
  return murmur3(key, 0, keyEnd, 0) & (KEY_SLOTS - 1);
}

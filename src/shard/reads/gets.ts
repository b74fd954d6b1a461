/**
 * Answers a request `gets`. Keys that no memtable has are looked up in the tables together (look-up-batch.ts). Every
 * other case, including damage, takes the path of a single look-up, so an error concerns only its own key. The answers
 * leave in parts of bounded size. Shard thread.
 */
import {
  encodeDeferred,
  encodeOtherAnswer,
  encodeSameAnswer,
  encodeValue,
  WantedKey,
} from "../../bridge/gets-format.ts";
import { GETS_MAX } from "../../engine/memtable/memtable-set.ts";
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { describe } from "../../keys/collections/reading.ts";
import { WRONG_TYPE } from "../../keys/key-context.ts";
import { NIL, type Result, stampedResult } from "../../record/result.ts";
import { resultBytes } from "../../record/result-bytes.ts";
import { isCollection, isVisible, VersionKind } from "../../record/version.ts";
import { type BatchedKey, LookUpBatch } from "../../engine/lsm/look-up-batch.ts";
import type { VersionStore } from "../store/version-store.ts";

/** A part ends with the value that reaches this size. */
const PART_BYTES = 32 * 1024;
const KEPT_BYTES_MAX = 8 * PART_BYTES;

/** The receiver of the answers to one request. */
export interface GetsAnswers {
  send(part: Uint8Array, tail: Uint8Array, isLast: boolean): void;
  /** The key at this place needs a larger reservation. */
  defer(place: number, wanted: WantedKey, neededBytes: number): void;
}

export class Gets {
  readonly #failure: (cause: unknown) => Result;
  readonly #reader = new ByteReader("PROTOCOL", "the main thread");
  readonly #writer = new ByteWriter();
  readonly #batch = new LookUpBatch();
  readonly #wanted = Array.from({ length: GETS_MAX }, () => new WantedKey());
  readonly #hashes = new Uint32Array(GETS_MAX);
  /** Null: the key is not in the batch. */
  readonly #batched = new Array<BatchedKey | null>(GETS_MAX).fill(null);
  /** The size of the last answer. */
  #answerBytes = 0;

  /** `failure` records the error of a look-up and returns its answer. */
  constructor(failure: (cause: unknown) => Result) {
    this.#failure = failure;
  }

  answer(store: VersionStore, keys: Uint8Array, nowMs: number, answers: GetsAnswers): void {
    let count = 0;
    for (const from = this.#reader.over(keys); from.remaining > 0; count++) {
      this.#hashes[count] = this.#wanted[count]!.decode(from).hash;
    }
    this.#searchTables(store, keys, count);
    for (let i = 0; i < count; i++) {
      if (this.#writer.length === 0) this.#writer.u32(i);
      let outcome: Uint8Array | number | null = null;
      try {
        outcome = this.#encode(store, keys, i, nowMs);
      } catch (cause) {
        encodeOtherAnswer(this.#failure(cause), this.#writer);
      }
      if (typeof outcome === "number") {
        encodeDeferred(this.#writer);
        answers.defer(i, this.#wanted[i]!, outcome);
      }
      const tail = typeof outcome === "number" ? null : outcome;
      if (i < count - 1 && tail === null && this.#writer.length < PART_BYTES) continue;
      // Many clients may read one long value at once. It is read and sent only once for them.
      for (
        ;
        typeof outcome !== "number" && i < count - 1 && isSame(keys, this.#wanted[i]!, this.#wanted[i + 1]!);
        i++
      ) {
        if (this.#wanted[i + 1]!.reservationBytes < this.#answerBytes) break;
        encodeSameAnswer(this.#writer);
      }
      answers.send(this.#writer.written(), tail ?? EMPTY_BYTES, i === count - 1);
      this.#writer.reset(KEPT_BYTES_MAX);
    }
  }

  #searchTables(store: VersionStore, keys: Uint8Array, count: number): void {
    const { memtables, tree } = store;
    this.#batched.fill(null);
    if (store.undecided.any) return;
    this.#batch.clear();
    memtables.warm(this.#hashes, count);
    for (let i = 0; i < count; i++) {
      const { bucket, start, end, hash } = this.#wanted[i]!;
      if (memtables.find(bucket, keys, start, end, hash) !== null) continue;
      this.#batched[i] = this.#batch.add(bucket, keys, start, end, hash);
    }
    try {
      tree.findMany(this.#batch);
    } catch (cause) {
      this.#failure(cause);
      this.#batched.fill(null);
    }
  }

  /** Returns the tail of the reply, if this answer has one, or the bytes that it needs beyond its reservation. */
  #encode(store: VersionStore, keys: Uint8Array, i: number, nowMs: number): Uint8Array | number | null {
    const { bucket, start, end, hash, metadataOnly, isStamped, reservationBytes } = this.#wanted[i]!;
    const batched = this.#batched[i];
    const isKnown = batched?.isComplete === true && batched.lookUp.found?.kind !== VersionKind.pointer;
    const found = isKnown ? batched.lookUp.found : store.find(bucket, keys, start, end, hash) ? store : null;
    let answer: Result;
    if (found === null || !isVisible(found.kind, found.expiryMs, nowMs)) answer = NIL;
    else if (isCollection(found.kind))
      answer = metadataOnly || isStamped ? describe(found, metadataOnly, isStamped) : WRONG_TYPE;
    else if (!metadataOnly && found.valueEnd - found.valueStart > reservationBytes)
      return found.valueEnd - found.valueStart;
    else if (isStamped) {
      const value = metadataOnly ? EMPTY_BYTES : found.valueBytes.subarray(found.valueStart, found.valueEnd);
      answer = stampedResult(found, value);
    } else if (metadataOnly) {
      const valueBytes = found.valueEnd - found.valueStart;
      answer = { kind: "version", valueBytes, expiryMs: found.expiryMs, value: EMPTY_BYTES };
    } else {
      this.#answerBytes = found.valueEnd - found.valueStart;
      return encodeValue(found, this.#writer);
    }
    this.#answerBytes = resultBytes(answer);
    if (this.#answerBytes > reservationBytes) return this.#answerBytes;
    encodeOtherAnswer(answer, this.#writer);
    return null;
  }
}

function isSame(keys: Uint8Array, a: WantedKey, b: WantedKey): boolean {
  if (a.bucket !== b.bucket || a.metadataOnly !== b.metadataOnly || a.isStamped !== b.isStamped) return false;
  return Buffer.compare(keys.subarray(a.start, a.end), keys.subarray(b.start, b.end)) === 0;
}

/**
 * Reads of single keys that go to the shard in one request `gets`. They need the same index and proof, so they wait as
 * one read (pending-reads.ts), whose waiter is this object. It answers each of them exactly once. Main thread only.
 */
import { decodeAnswer, type ValuesResult } from "../../bridge/gets-format.ts";
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { ReadAccount } from "../../core/memory-pool.ts";
import { NIL, type Result } from "../../record/result.ts";
import type { Waiter } from "../api/request.ts";
import { hasValue, type LongResults } from "./long-results.ts";
import { type ChargedRead, Reservation } from "./reservation.ts";

export class ShardGets implements Waiter {
  /** Reads without an answer. */
  count = 0;
  readonly #waiters: (Waiter | null)[] = [];
  readonly #tags: number[] = [];
  readonly #accounts: ReadAccount[] = [];
  readonly #sequences: number[] = [];

  /** Only a read with reserved bytes needs a `Reservation` as its waiter. */
  add(waiter: Waiter, tag: number, { account, sequence }: ChargedRead): void {
    this.#waiters.push(waiter);
    this.#tags.push(tag);
    this.#accounts.push(account);
    this.#sequences.push(sequence);
    this.count += 1;
  }

  /** Removes a read that the shard has deferred. Null if it has failed before. */
  remove(i: number): { readonly waiter: Reservation; readonly tag: number } | null {
    const waiter = this.#waiters[i];
    if (!waiter) return null;
    this.#waiters[i] = null;
    this.count -= 1;
    const read = { account: this.#accounts[i]!, sequence: this.#sequences[i]! };
    return {
      waiter: waiter instanceof Reservation ? waiter : new Reservation(read, 0, waiter),
      tag: this.#tags[i]!,
    };
  }

  /** Takes the bytes of a reply `values`, or an error for all reads without an answer. */
  resolve(_tag: number, result: Result): void {
    if (result.kind === "bytes") {
      const { tail }: ValuesResult = result;
      const from = new ByteReader("PROTOCOL", "a shard").over(result.bytes);
      for (let i = from.u32(), answer = NIL; from.remaining > 0; i++) {
        answer = decodeAnswer(from, answer, tail);
        this.#answer(i, answer);
      }
    } else for (let i = 0; i < this.#waiters.length; i++) this.#answer(i, result);
  }

  /**
   * Copies the answers in the bytes of a reply `values`. The returned waiter passes them on, unless it gets an error.
   */
  keep({ bytes, tail }: ValuesResult, long: LongResults): Waiter {
    const from = new ByteReader("PROTOCOL", "a shard").over(bytes);
    const first = from.u32();
    const answers: Result[] = [];
    while (from.remaining > 0) {
      const previous = answers.at(-1) ?? NIL;
      const answer = decodeAnswer(from, previous, tail);
      answers.push(answer !== previous && hasValue(answer) ? long.keep(answer) : answer);
    }
    return {
      resolve: (tag, result) => {
        if (result.kind === "error") return this.resolve(tag, result);
        for (const [i, answer] of answers.entries()) this.#answer(first + i, answer);
      },
    };
  }

  #answer(i: number, result: Result): void {
    const waiter = this.#waiters[i];
    if (!waiter) return;
    this.#waiters[i] = null;
    this.count -= 1;
    waiter.resolve(this.#tags[i]!, result);
  }
}

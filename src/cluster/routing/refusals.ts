/**
 * The writes of one peer that this leader has refused. If the answer to such a write is lost, the peer finds no receipt
 * and sends it again. That is wrong once a later write of its connection has run, so that write logs the refusal as a
 * note. Without the note, the peer still does not repeat the write, but cannot tell its client the reason. Main thread
 * only.
 */
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import type { Note, Receipt } from "../../record/receipt-format.ts";
import type { Result } from "../../record/result.ts";
import { RESULT } from "../../record/result-format.ts";

/** Further refusals make it forget all earlier ones. */
const REFUSALS_MAX = 1024;

interface Refusal {
  readonly receipt: Receipt;
  readonly result: Result;
}

export class Refusals {
  readonly #byConnection = new Map<number, Refusal[]>();
  #count = 0;

  add(connection: number, receipt: Receipt, result: Result): void {
    if (this.#count === REFUSALS_MAX) this.clear();
    this.#count += 1;
    this.#byConnection.getOrInsert(connection, []).push({ receipt, result });
  }

  /** The notes for the next write of a connection. The peer has the answers below `confirmed`. */
  notesFor(connection: number, confirmed: number): readonly Note[] | undefined {
    const refusals = this.#count === 0 ? undefined : this.#byConnection.get(connection);
    return refusals
      ?.filter(({ receipt }) => receipt.number >= confirmed)
      .map(({ receipt, result }) => ({ receipt, answer: encodeWhole(RESULT, result), isAwaited: null }));
  }

  /** The notes of a connection have been logged. */
  noted(connection: number): void {
    this.#count -= this.#byConnection.get(connection)?.length ?? 0;
    this.#byConnection.delete(connection);
  }

  clear(): void {
    this.#byConnection.clear();
    this.#count = 0;
  }
}

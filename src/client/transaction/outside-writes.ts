/**
 * The writes that the function of one transaction makes through `db` instead of `tx`. They are legal, as for a sequence
 * of numbers, but each run repeats them and no rollback undoes them. In a bucket that `tx` has opened, they are almost
 * always a mistake.
 */
import { type EnvelopeError, errorOf } from "../errors.ts";
import { NOTHING_DONE } from "../stopped-midway.ts";

export class OutsideWrites {
  readonly #opened = new Set<string>();
  readonly #written = new Set<string>();
  readonly #onMistake: (bucket: string) => void;

  constructor(onMistake: (bucket: string) => void) {
    this.#onMistake = onMistake;
  }

  noteOpened(bucket: string): void {
    this.#opened.add(bucket);
    if (this.#written.has(bucket)) this.#onMistake(bucket);
  }

  noteWritten(bucket: string): void {
    this.#written.add(bucket);
    if (this.#opened.has(bucket)) this.#onMistake(bucket);
  }

  /** The transaction's error must not say that nothing was done if such writes stay. Errors may be shared. */
  explained(error: EnvelopeError): EnvelopeError {
    if (this.#written.size === 0) return error;
    const message = error.message.replace(NOTHING_DONE, "only the writes of tx were undone, not those through db");
    return message === error.message ? error : errorOf(error.code, message, error.retry, error.cause);
  }
}

/**
 * Steps through a series (record/series-format.ts): it points the command's reader at one transaction after the other,
 * so that each is applied like a command of its own.
 *
 * A memtable is frozen only when a transaction finds no room, and a series that has stopped writes nothing more. So a
 * replay that begins inside a series knows that all transactions before have been applied. For the same reason, no
 * limit may depend on the earlier transactions. Shard thread.
 */
import type { CommandReader } from "../../record/command-format.ts";
import type { ErrorResult, Result } from "../../record/result.ts";
import { type SeriesItem, seriesResult } from "../../record/series-format.ts";

export class SeriesRun {
  readonly #transactions: readonly SeriesItem[];
  readonly #valueStart: number;
  readonly #lastStampLow: number;
  readonly #results: Result[] = [];
  #appliedCount = 0;
  #isDamaged = false;
  #failure: ErrorResult | null = null;

  constructor({ valueStart, stampLow }: CommandReader, transactions: readonly SeriesItem[]) {
    this.#transactions = transactions;
    this.#valueStart = valueStart;
    this.#lastStampLow = stampLow;
  }

  get length(): number {
    return this.#transactions.length;
  }

  /** Points the reader at the transaction that is due. If none is, it points at the whole series, and returns false. */
  pointAtNext(command: CommandReader): boolean {
    const next = this.#failure === null ? this.#transactions[this.#appliedCount] : undefined;
    if (next === undefined) {
      this.#pointAtWhole(command);
      return false;
    }
    command.valueStart = next.start;
    command.valueEnd = next.end;
    command.stampLow = this.#lastStampLow - (this.length - 1 - this.#appliedCount);
    return true;
  }

  /** The transaction that is due has met damage. Other replicas may apply the rest, so the whole series is in doubt. */
  noteDamage(command: CommandReader): void {
    this.#isDamaged = true;
    this.#pointAtWhole(command);
  }

  #pointAtWhole(command: CommandReader): void {
    command.valueStart = this.#valueStart;
    command.valueEnd = this.#transactions.at(-1)!.end;
    command.stampLow = this.#lastStampLow;
  }

  /** Takes the result of the transaction that was due. */
  add(result: Result): void {
    if (result.kind === "error" && !this.#isOwnVerdict(result)) {
      this.#failure = result;
      return;
    }
    for (const one of result.kind === "results" ? result.results : [result]) this.#results.push(one);
    this.#appliedCount += 1;
  }

  /** Whether the operation would get the same error as a command of its own. After a fence it would be sent again. */
  #isOwnVerdict({ code }: ErrorResult): boolean {
    const { isIndependent } = this.#transactions[this.#appliedCount]!;
    return isIndependent && !this.#isDamaged && code !== "TOO_LARGE" && code !== "FENCED";
  }

  /** Call it once. */
  takeResult(): Result {
    return seriesResult(this.#results, { appliedCount: this.#appliedCount, failure: this.#failure });
  }
}

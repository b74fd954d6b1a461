/**
 * The hottest keys of a bucket and the number of its distinct keys in use. A node counts the operations of its own
 * clients, and only for buckets about which a report was requested lately. Otherwise an operation costs one test of
 * `isOn`, and the sketches are not even loaded. A report covers the present period and the one before it. Main thread
 * only.
 */
import type { KeyUseReport } from "../../core/reports/key-use-report.ts";
import { run } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import { type ByteRange, rangeOf } from "../../record/command-format.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import type { NodeQuestions } from "../peers/node-questions.ts";
import type { KeyTally, TallySummary } from "./key-tally.ts";

const TOPIC = "keyUse";
const PERIOD_MS = 30_000;
/** The most buckets that are counted. One more replaces the bucket whose last report is oldest. */
const BUCKETS_MAX = 16;

type Questions = Pick<NodeQuestions, "serve" | "askAll">;

type Summary = TallySummary & { readonly bucketId: number };

interface Watch {
  /** The id that the name had when the counting began. The keys of a dropped or emptied bucket are not reported. */
  readonly bucketId: number;
  readonly present: KeyTally;
  readonly previous: KeyTally | null;
  /** Whether a report was requested in the present period. */
  wasAsked: boolean;
}

export class KeyUse {
  /** Whether any bucket is counted. */
  isOn = false;
  readonly #clock: Clock;
  readonly #questions: Questions;
  readonly #idOf: (bucket: string) => number;
  readonly #watches = new Map<string, Watch>();

  constructor(clock: Clock, questions: Questions, idOf: (bucket: string) => number) {
    this.#idOf = idOf;
    this.#clock = clock;
    this.#questions = questions;
    questions.serve(TOPIC, (bucket) => (typeof bucket === "string" ? this.#summaries(bucket) : []));
  }

  count(bucket: string, key: ByteRange, isWrite: boolean): void {
    this.#watches.get(bucket)?.present.add(key, isWrite);
  }

  countTransaction(bucket: string, { operations }: Transaction): void {
    if (!this.isOn) return;
    for (const one of operations) this.count(one.bucket ?? bucket, rangeOf(one.key), one.kind === "write");
  }

  /** Asks all nodes, which thereby begin or continue to count. */
  async report(bucket: string): Promise<KeyUseReport> {
    const { mergeTallies } = await import("./key-tally.ts");
    return new Promise((resolve) =>
      run(this.#questions.askAll<Summary[]>(TOPIC, bucket), ({ nodes }) => {
        const missingNodes = nodes.filter(({ report }) => report === null).map(({ name }) => name);
        const id = this.#idOf(bucket);
        const summaries = nodes.flatMap(({ report }) => report ?? []).filter(({ bucketId }) => bucketId === id);
        resolve({ bucket, ...mergeTallies(summaries), missingNodes });
      }),
    );
  }

  #summaries(bucket: string): Summary[] {
    const bucketId = this.#idOf(bucket);
    if (this.#watches.get(bucket)?.bucketId !== bucketId) this.#watches.delete(bucket);
    const watch = this.#watches.get(bucket);
    if (watch === undefined) {
      void import("./key-tally.ts").then(({ KeyTally }) =>
        this.#begin(bucket, () => new KeyTally(this.#clock.monotonicMs())),
      );
      return [];
    }
    watch.wasAsked = true;
    this.#watches.delete(bucket);
    this.#watches.set(bucket, watch);
    const tallies = [watch.present, watch.previous].filter((tally) => tally !== null);
    return tallies.map((tally) => ({ ...tally.summary(this.#clock.monotonicMs()), bucketId }));
  }

  #begin(bucket: string, newTally: () => KeyTally): void {
    if (this.#watches.has(bucket)) return;
    if (this.#watches.size === BUCKETS_MAX) this.#watches.delete(this.#watches.keys().next().value!);
    this.#watches.set(bucket, { bucketId: this.#idOf(bucket), present: newTally(), previous: null, wasAsked: true });
    if (!this.isOn) this.#clock.after(PERIOD_MS, () => this.#endPeriod(newTally));
    this.isOn = true;
  }

  #endPeriod(newTally: () => KeyTally): void {
    for (const [bucket, { bucketId, present, wasAsked }] of this.#watches) {
      if (wasAsked) this.#watches.set(bucket, { bucketId, present: newTally(), previous: present, wasAsked: false });
      else this.#watches.delete(bucket);
    }
    this.isOn = this.#watches.size > 0;
    if (this.isOn) this.#clock.after(PERIOD_MS, () => this.#endPeriod(newTally));
  }
}

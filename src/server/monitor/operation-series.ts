/**
 * The latency histograms of a node, one for each protocol, command and bucket. Their number is bounded: only existing
 * buckets get series, those of dropped buckets are removed, and beyond the limit operations count without a bucket.
 * Main thread only.
 */
import { addLatencies, Histogram, NO_LATENCIES } from "../../core/reports/histogram.ts";
import type { NodeFigures, OperationFigures, OperationKind, Protocol } from "../../core/reports/node-figures.ts";

/** A series is 22 lines of /metrics. */
export const BUCKET_SERIES_MAX = 500;

export interface Series extends Omit<OperationFigures, "latencies"> {
  readonly times: Histogram;
}

/** The number of operations, and the sum of their latencies in milliseconds. */
type Calls = readonly [count: number, sumMs: number];

export class OperationSeries {
  /** By protocol, bucket and command. */
  readonly #series: Record<Protocol, Map<string, Map<string, Series>>> = {
    resp: new Map(),
    binary: new Map(),
    http: new Map(),
    grpc: new Map(),
  };
  readonly #exists: (bucket: string) => boolean;
  /** The latencies of removed series, which keep the totals from falling. */
  readonly #removed = { read: NO_LATENCIES, write: NO_LATENCIES, other: NO_LATENCIES };
  /** By RESP command: the calls of removed series, minus all calls before the last reset. */
  readonly #callOffsets = new Map<string, Calls>();
  #bucketSeriesCount = 0;
  /** Saves the look-ups while one command prevails. */
  #last: Series | null = null;

  constructor(exists: (bucket: string) => boolean) {
    this.#exists = exists;
  }

  /** `command` is a name of the program, never a client's text. Do not keep the result. */
  of(protocol: Protocol, command: string, kind: OperationKind, bucket: string): Series {
    const label = kind === "other" ? "" : bucket;
    const last = this.#last;
    if (last !== null && last.command === command && last.bucket === label && last.protocol === protocol) return last;
    this.#last = this.#series[protocol].get(label)?.get(command) ?? this.#add(protocol, command, kind, label);
    return this.#last;
  }

  read(): Pick<NodeFigures, "operations" | "totals"> {
    this.#last = null;
    const operations: OperationFigures[] = [];
    const totals = { ...this.#removed };
    for (const buckets of Object.values(this.#series)) {
      for (const [bucket, commands] of buckets) {
        const isDropped = bucket !== "" && !this.#exists(bucket);
        for (const { times, ...labels } of commands.values()) {
          const latencies = times.read();
          const { kind } = labels;
          totals[kind] = addLatencies(totals[kind], latencies);
          if (isDropped && labels.protocol === "resp")
            addCalls(this.#callOffsets, labels.command, [latencies.count, latencies.sumMs]);
          if (isDropped) this.#removed[kind] = addLatencies(this.#removed[kind], latencies);
          else operations.push({ ...labels, latencies });
        }
        if (isDropped && buckets.delete(bucket)) this.#bucketSeriesCount -= commands.size;
      }
    }
    return { operations, totals };
  }

  /** The calls of each RESP command in all buckets, since the last reset. */
  calls(): Map<string, Calls> {
    const { operations } = this.read();
    const calls = new Map(this.#callOffsets);
    for (const { protocol, command, latencies } of operations)
      if (protocol === "resp") addCalls(calls, command, [latencies.count, latencies.sumMs]);
    return calls;
  }

  /** Leaves the histograms as they are, because metrics must not fall. */
  resetCalls(): void {
    for (const [command, [count, sumMs]] of this.calls()) addCalls(this.#callOffsets, command, [-count, -sumMs]);
  }

  #add(protocol: Protocol, command: string, kind: OperationKind, bucket: string): Series {
    if (bucket !== "") {
      const hasRoom = this.#bucketSeriesCount < BUCKET_SERIES_MAX;
      if (!hasRoom || !this.#exists(bucket)) return this.of(protocol, command, kind, "");
      this.#bucketSeriesCount += 1;
    }
    const buckets = this.#series[protocol];
    const series = { protocol, command, kind, bucket, times: new Histogram() };
    buckets.set(bucket, (buckets.get(bucket) ?? new Map<string, Series>()).set(command, series));
    return series;
  }
}

function addCalls(calls: Map<string, Calls>, command: string, [count, sumMs]: Calls): void {
  const before = calls.get(command) ?? [0, 0];
  calls.set(command, [before[0] + count, before[1] + sumMs]);
}

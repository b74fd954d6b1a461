/**
 * `bench`: puts a load on running servers and measures wall-clock time from the first request to the last reply, the
 * distribution of latencies, and the processor time per operation of the servers and of this process.
 */
import { build, type Histogram } from "hdr-histogram-js";
import { RealClock } from "../../env/real-clock.ts";
import { fixedCredentials } from "../../env/credentials.ts";
import type { Network } from "../../env/network.ts";
import { RealNetwork } from "../../env/network/real-network.ts";
import { TlsNetwork } from "../../env/network/tls-network.ts";
import { withRetries } from "../../env/retries.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Level } from "../../core/levels.ts";
import { Random } from "../../core/random.ts";
import { processMicros } from "../../env/threads/system-thread.ts";
import type { Reply } from "../resp/reply.ts";
import { mayPass, RespClient } from "../resp/resp-client.ts";
import type { Target, TargetTls } from "../../client/target.ts";
import { Load, type LoadCounts, type LoadOptions } from "./bench-load.ts";
import { fill, STUCK_MS_MAX } from "./fill.ts";
import { type Distribution, keyDistribution } from "./key-distribution.ts";
import { ProgressLine } from "../progress.ts";
import { exitCodeOf, stopSignals } from "../stop-signals.ts";
import { printWarning } from "../surroundings.ts";

const SIGNIFICANT_DIGITS = 3;
const LATENCY_MICROS_MAX = 600_000_000;
const PING_MS_MAX = 3_000;
const BUCKET_MS_MAX = 30_000;
const PROGRESS_MS = 250;
const PROGRESS_LINE_MS = 2_000;

export interface BenchOptions extends Pick<LoadOptions, "targets" | "clients" | "pipeline" | "valueBytes" | "reads"> {
  readonly bucket?: string;
  /** The level of all reads and writes. With it, the bucket of `scratch` is a quorum bucket. */
  readonly level?: Level;
  /** Work in a new bucket, which is filled first and dropped at the end. */
  readonly scratch: boolean;
  /** Ignored when `seconds` is given. */
  readonly ops: number;
  readonly seconds?: number;
  readonly keys: number;
  readonly distribution: Distribution;
  /** Operations before the measurement begins. */
  readonly warmup: number;
  readonly seed: number;
  readonly serverPid: readonly number[];
  readonly json: boolean;
}

type Workload = Pick<BenchOptions, "clients" | "pipeline" | "valueBytes" | "reads" | "keys" | "distribution">;

export interface BenchResult extends Workload {
  readonly targets: readonly string[];
  readonly seconds: number;
  /** Operations answered without an error. */
  readonly ops: number;
  readonly opsPerSecond: number;
  readonly readCount: number;
  /** GETs of missing keys. */
  readonly misses: number;
  readonly latencyMicros: Readonly<Record<"mean" | "p50" | "p99" | "p999" | "max", number>>;
  readonly errorCount: number;
  readonly errors: Readonly<Record<string, { readonly count: number; readonly first: string }>>;
  /** Processor time per operation; null if it could not be read. */
  readonly serverMicrosPerOp: number | null;
  readonly clientMicrosPerOp: number;
}

/**
 * Runs the benchmark and prints the result. After a signal it prints the figures up to then. Returns the exit code: 0
 * if no operation failed and no signal came. Throws UNAVAILABLE, PROTOCOL.
 */
export async function runBench(options: BenchOptions): Promise<number> {
  const stop = stopSignals();
  await using scratch = options.scratch ? await createScratch(options, stop) : null;
  // If every operation failed, a single request finds the reason, such as a port with or without TLS.
  const ping = (): Promise<Reply> => ask(options.targets, PING_MS_MAX, "PING");
  const result = await measure(options, scratch?.name ?? options.bucket ?? null, stop).catch(async (cause: unknown) => {
    await ping();
    throw cause;
  });
  if (result.ops === 0 && !stop.aborted) await ping();
  process.stdout.write(options.json ? `${JSON.stringify(result)}\n` : describe(result, options));
  if (stop.aborted) return exitCodeOf(stop.reason);
  return result.errorCount === 0 ? 0 : 1;
}

async function createScratch(
  { targets, level }: BenchOptions,
  signal: AbortSignal,
): Promise<{ readonly name: string } & AsyncDisposable> {
  const name = `bench-${crypto.randomUUID().slice(0, 8)}`;
  const throwIfError = (action: string, reply: Reply): void => {
    if (reply.kind !== "error") return;
    throw new EnvelopeError("UNAVAILABLE", `BUCKET ${action} ${name} failed: ${reply.code} ${reply.message}`);
  };
  const settings = level === undefined ? ["PLACEMENT", "spread"] : ["CONSISTENCY", "quorum"];
  using client = await RespClient.connect({ targets, replyTimeoutMs: BUCKET_MS_MAX });
  const created = await withRetries({ giveUpAfterMs: STUCK_MS_MAX, signal, onRetry: printWarning }, async () => {
    const reply = await client.command("BUCKET", "CREATE", name, ...settings);
    if (mayPass(reply)) throwIfError("CREATE", reply);
    return reply;
  });
  // The name is random, so only an earlier attempt can have created the bucket.
  if (created.kind !== "error" || !created.message.endsWith("exists already")) throwIfError("CREATE", created);
  const drop = async (): Promise<void> =>
    throwIfError("DROP", await ask(targets, BUCKET_MS_MAX, "BUCKET", "DROP", name));
  const left = ({ message }: Error): void => printWarning(`the bucket ${name} may be left; drop it (${message})`);
  return { name, [Symbol.asyncDispose]: () => drop().catch(left) };
}

/** One command on a connection of its own. */
async function ask(targets: readonly Target[], replyTimeoutMs: number, ...command: string[]): Promise<Reply> {
  using client = await RespClient.connect({ targets, replyTimeoutMs });
  return await client.command(...command);
}

async function measure(options: BenchOptions, bucket: string | null, stop: AbortSignal): Promise<BenchResult> {
  const random = new Random(options.seed);
  const nextKey = keyDistribution(options.distribution, options.keys, random);
  const loadOptions = { ...options, bucket, nextKey, random };
  const network = networkTo(options.targets[0]?.tls ?? null);
  if (options.scratch) await fillBucket(network, loadOptions, options.keys, stop);
  using load = new Load(network, loadOptions);
  await load.connect();
  if (options.warmup > 0) await runPhase("warm-up", load, { ops: options.warmup }, stop);
  const counts = newCounts();
  const serversBefore = options.serverPid.map(processMicros);
  const ownBefore = process.cpuUsage();
  const startedAt = performance.now();
  await runPhase("bench", load, options, stop, counts);
  const seconds = (performance.now() - startedAt) / 1000;
  const own = process.cpuUsage(ownBefore);
  const serverMicros = difference(serversBefore, options.serverPid.map(processMicros));
  return summarize(options, counts, seconds, serverMicros, own.user + own.system);
}

function fillBucket(network: Network, options: LoadOptions, keyCount: number, stop: AbortSignal): Promise<void> {
  return fill(options, keyCount, stop, async (writing, ops) => {
    const counts = newCounts();
    using load = new Load(network, writing);
    await load.connect();
    await runPhase("fill", load, { ops }, stop, counts);
    return counts;
  });
}

/** Runs the load to its limit or to the signal, and shows its progress. */
async function runPhase(
  label: string,
  load: Load,
  { ops, seconds }: Pick<BenchOptions, "ops" | "seconds">,
  stop: AbortSignal,
  counts = newCounts(),
): Promise<void> {
  if (stop.aborted) return;
  const progress = new ProgressLine(label, "operations", process.stderr, PROGRESS_LINE_MS);
  const startedAt = performance.now();
  const timer = setInterval(() => {
    const fraction = seconds === undefined ? counts.opCount / ops : (performance.now() - startedAt) / 1000 / seconds;
    progress.update(counts.opCount, fraction);
  }, PROGRESS_MS);
  const end = (): void => load.stop();
  stop.addEventListener("abort", end);
  try {
    await load.run(counts, seconds === undefined ? ops : Number.POSITIVE_INFINITY, seconds ?? Number.POSITIVE_INFINITY);
  } finally {
    stop.removeEventListener("abort", end);
    clearInterval(timer);
    progress.endLine();
  }
}

export function newCounts(): LoadCounts {
  const histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: LATENCY_MICROS_MAX,
    numberOfSignificantValueDigits: SIGNIFICANT_DIGITS,
  });
  return { histogram: histogram as Histogram, opCount: 0, readCount: 0, missCount: 0, errors: new Map() };
}

function difference(before: readonly (number | null)[], after: readonly (number | null)[]): number | null {
  let sum = 0;
  for (const [i, start] of before.entries()) {
    const end = after[i] ?? null;
    if (start === null || end === null) return null;
    sum += end - start;
  }
  return before.length === 0 ? null : sum;
}

function summarize(
  options: BenchOptions,
  counts: LoadCounts,
  seconds: number,
  serverMicros: number | null,
  ownMicros: number,
): BenchResult {
  const { histogram, opCount, errors } = counts;
  // The histogram returns the upper end of a bin, which may exceed the largest value.
  const percentile = (share: number): number => Math.min(histogram.getValueAtPercentile(share), histogram.maxValue);
  const perOp = (micros: number): number => round(micros / Math.max(1, opCount), 2);
  return {
    targets: options.targets.map((target) => target.address),
    clients: options.clients,
    pipeline: options.pipeline,
    valueBytes: options.valueBytes,
    reads: options.reads,
    keys: options.keys,
    distribution: options.distribution,
    seconds: round(seconds, 3),
    ops: opCount,
    opsPerSecond: Math.round(opCount / Math.max(seconds, Number.EPSILON)),
    readCount: counts.readCount,
    misses: counts.missCount,
    latencyMicros: {
      mean: round(opCount === 0 ? 0 : histogram.mean, 1),
      p50: percentile(50),
      p99: percentile(99),
      p999: percentile(99.9),
      max: histogram.maxValue,
    },
    errorCount: [...errors.values()].reduce((sum, { count }) => sum + count, 0),
    errors: Object.fromEntries(errors),
    serverMicrosPerOp: serverMicros === null ? null : perOp(serverMicros),
    clientMicrosPerOp: perOp(ownMicros),
  };
}

function describe(result: BenchResult, { scratch, bucket = "0" }: BenchOptions): string {
  const { latencyMicros: latency } = result;
  const figure = (value: number): string => value.toLocaleString("en-US");
  const lines = [
    `${figure(result.clients)} clients, ${result.pipeline} deep, ${figure(result.valueBytes)}-byte values, ` +
      `${Math.round(result.reads * 100)}% reads, ${figure(result.keys)} keys ${result.distribution}, ` +
      `to ${result.targets.join(", ")}`,
    `${figure(result.ops)} operations in ${result.seconds} s: ${figure(result.opsPerSecond)} ops/s`,
    `latency, µs: mean ${figure(latency.mean)}, p50 ${figure(latency.p50)}, p99 ${figure(latency.p99)}, ` +
      `p99.9 ${figure(latency.p999)}, max ${figure(latency.max)}`,
    `processor, µs per operation: ${result.serverMicrosPerOp === null ? "" : `servers ${result.serverMicrosPerOp}, `}` +
      `this process ${result.clientMicrosPerOp}`,
    `${figure(result.misses)} reads found nothing, ${figure(result.errorCount)} errors`,
  ];
  for (const [code, { count, first }] of Object.entries(result.errors))
    lines.push(`  ${code} ${figure(count)}: ${first}`);
  if (result.misses > 0) {
    const share = `${round((100 * result.misses) / result.readCount, 1)}% of ${figure(result.readCount)} reads missed`;
    lines.push(scratch ? share : `${share}, which is cheaper than a hit; --scratch fills a bucket first`);
  }
  if (!scratch && result.ops > result.readCount)
    lines.push(`the keys that it wrote (key:…) stay in the bucket ${bucket}; --scratch leaves nothing behind`);
  return `${lines.join("\n")}\n`;
}

function round(value: number, digits: number): number {
  return Number(value.toFixed(digits));
}

function networkTo(tls: TargetTls | null): Network {
  const clock = new RealClock();
  if (tls === null) return new RealNetwork(clock);
  return new TlsNetwork(clock, {
    credentials: fixedCredentials(tls),
    callers: "unasked",
    checksHost: true,
    objection: () => null,
    handshakesMax: 0,
    refused: () => undefined,
  });
}

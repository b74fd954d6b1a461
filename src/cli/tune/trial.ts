/** One trial: a new node on an empty directory and free local ports is filled, warmed up, measured and removed. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseTargets } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { Random } from "../../core/random.ts";
import { RealClock } from "../../env/real-clock.ts";
import { RealNetwork } from "../../env/network/real-network.ts";
import type { SettingName } from "../../core/settings/setting-table.ts";
import { flagName, type NodeSettings } from "../../node/config.ts";
import { Load, type LoadCounts, type LoadOptions } from "../bench/bench-load.ts";
import { newCounts } from "../bench/bench.ts";
import { fill, throwIfFailed } from "../bench/fill.ts";
import { ownProcess } from "../own-command.ts";
import type { Sample } from "./verdict.ts";
import { newKeyText } from "../security/encryption.ts";

const DATA_BYTES_MAX = 32_000_000;
const ANY_PORT = "127.0.0.1:0";
/** A trial inherits only these settings, so it never has the user's data, addresses, cluster, users or certificates. */
const INHERITED = [
  ...(["shards", "workers", "compactors", "ringBytes", "requestsInflightMax", "keyBytesMax", "valueBytesMax"] as const),
  ...(["durability", "logIo", "segmentBytes", "replayBytes", "memtableBytes", "memtableArenas"] as const),
  ...(["tableIo", "blockBytes", "blockCacheBytes", "rowCacheBytes"] as const),
  ...(["compression", "compaction", "separateValueBytes"] as const),
] satisfies SettingName[];

export type Mix = Pick<LoadOptions, "reads" | "valueBytes" | "clients" | "pipeline"> & { readonly keys: number };

export interface Bench {
  readonly directory: string;
  readonly mix: Mix;
  readonly stop: AbortSignal;
}

/** The trials for an encrypted node are encrypted too, with a temporary key. */
function keyFlags(directory: string, { encryptionKeyFile, encryptionKeyCommand }: NodeSettings): string[] {
  if ((encryptionKeyFile ?? encryptionKeyCommand) === undefined) return [];
  const file = join(directory, "trial.key");
  writeFileSync(file, newKeyText());
  return [flagName("encryptionKeyFile"), file];
}

/**
 * Takes `ms`, or more after a slow start. Throws UNAVAILABLE if the node does not start, or its operations fail for
 * more than a moment. It also throws after `stop`, which ends the node.
 */
export async function runTrial({ directory, mix, stop }: Bench, settings: NodeSettings, ms: number): Promise<Sample> {
  const endMs = performance.now() + ms;
  const data = mkdtempSync(join(directory, "node-"));
  const command = ownProcess([
    ...["node", "--exit-with-parent", "--log-level", "error", "--data", data],
    ...["--client", ANY_PORT, "--peer", ANY_PORT, "--http", ANY_PORT],
    ...INHERITED.map((name) => `${flagName(name)}=${settings[name]}`),
    ...keyFlags(directory, settings),
  ]);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("ENVELOPEDB_")));
  const node = Bun.spawn(command, { env, stdin: "pipe", stderr: "inherit", signal: stop, killSignal: "SIGKILL" });
  try {
    const { value } = await node.stdout.getReader().read();
    const address = /ready on (\S+)/.exec(new TextDecoder().decode(value))?.[1];
    if (address === undefined) throw new EnvelopeError("UNAVAILABLE", "a temporary node did not start");
    const keys = Math.min(mix.keys, Math.ceil(DATA_BYTES_MAX / mix.valueBytes));
    const random = new Random(1);
    const load = { ...mix, targets: parseTargets(address), bucket: null, random, nextKey: () => random.below(keys) };
    await fill(load, keys, stop, (writing, opCount) => runLoad(writing, opCount, Infinity));
    const seconds = Math.max(ms / 2, endMs - performance.now()) / 1000;
    await measure(load, seconds * 0.4);
    const sample = await measure(load, seconds * 0.6);
    stop.throwIfAborted();
    return sample;
  } finally {
    node.kill("SIGKILL");
    await node.exited;
    rmSync(data, { recursive: true });
  }
}

async function measure(options: LoadOptions, seconds: number): Promise<Sample> {
  const counts = await runLoad(options, Infinity, seconds);
  throwIfFailed(counts, "the load failed", counts.opCount > 0);
  return { rate: (counts.opCount * 1000) / counts.ms, p99Micros: counts.histogram.getValueAtPercentile(99) };
}

async function runLoad(
  options: LoadOptions,
  opCount: number,
  seconds: number,
): Promise<LoadCounts & { readonly ms: number }> {
  using load = new Load(new RealNetwork(new RealClock()), options);
  const counts = newCounts();
  await load.connect();
  const startMs = performance.now();
  await load.run(counts, opCount, seconds);
  return { ...counts, ms: performance.now() - startMs };
}

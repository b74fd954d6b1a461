/**
 * The end of a run: all keys of users are deleted or expire while a snapshot holds them. The snapshot must keep what it
 * shows. After its end, the engine must free the dead versions without being asked to compact.
 */
import { byteString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { isUserBucket } from "../../core/companions.ts";
import { CommandType } from "../../record/command-format.ts";
import { isVisible } from "../../record/version.ts";
import type { ReadPoint } from "../../shard/store/read-points.ts";
import type { VersionStore } from "../../shard/store/version-store.ts";
import { ALL_KEYS, type CommandDraft, draft } from "./engine-command.ts";
import type { EngineSim } from "./engine-sim.ts";

const LIFETIME_MS = 30_000;
/** Freeing may take several passes: values become tombstones, which then meet what they cover. */
const IDLE_ROUNDS = 6;
/** Dead versions may stay in a table whose other records outweigh them. */
const DEAD_PER_LIVE_MAX = 3;
const VERSION_BYTES = 16;

export function runAgeing(sim: EngineSim): void {
  const { host, witness, random } = sim;
  sim.trace.note("ageing");
  const store = storeOf(sim);
  if (store === null || store.tree.hasDamage || sim.hasViolation) return;
  const buckets = witness.model.openBuckets.filter(isUserBucket);
  const snapshot = store.holdReadPoint();
  const shown = contentAt(store, buckets, snapshot);
  const expiry = { expiryMs: host.wallMs + LIFETIME_MS };
  const end = (bucket: number, key: string): CommandDraft =>
    random.chance(0.5) ? draft(CommandType.delete, bucket, key) : draft(CommandType.put, bucket, key, "ageing", expiry);
  for (const bucket of buckets) sim.leader.appendAll(ALL_KEYS.map((key) => end(bucket, byteString(key))));
  idle(sim, 1);
  // This entry stands for a time mark. The data is too small to be worth an early flush.
  sim.leader.appendAll([draft(CommandType.delete, sim.randomBucket(), "")]);
  sim.rest();
  sim.maintain("flush");
  idle(sim, 2);
  if (sim.hasViolation) return;
  if (contentAt(store, buckets, snapshot) !== shown) witness.violations.push("a snapshot has lost versions");
  snapshot.release();
  idle(sim, IDLE_ROUNDS);
  sim.rest();
  const fault = sim.hasViolation ? null : deadDataFault(store.tree);
  if (fault !== null) witness.violations.push(fault);
}

function storeOf({ host }: EngineSim): VersionStore | null {
  let store: VersionStore | null = null;
  host.run((shard) => {
    store = shard.currentParts?.store ?? null;
  });
  return store;
}

function idle(sim: EngineSim, roundCount: number): void {
  for (let round = 0; round < roundCount; round++) {
    sim.leader.decide(true);
    sim.host.run((shard) => shard.turn());
    sim.host.pass(LIFETIME_MS);
    sim.runBackground();
  }
}

function contentAt(store: VersionStore, buckets: readonly number[], { stamp, nowMs }: ReadPoint): string {
  const shown = (bucket: number, key: Uint8Array): string | null =>
    store.findAsOf(bucket, key, stamp) && isVisible(store.kind, store.expiryMs, nowMs)
      ? byteString(store.valueBytes.subarray(store.valueStart, store.valueEnd))
      : null;
  return JSON.stringify(buckets.map((bucket) => ALL_KEYS.map((key) => shown(bucket, key))));
}

/** The violation if the tables keep too much of the users' keys, which are all dead by now. Otherwise null. */
export function deadDataFault(tree: VersionStore["tree"]): string | null {
  const bytes = { dead: 0, live: 0 };
  using cursor = tree.cursor();
  for (cursor.seek(0, EMPTY_BYTES); cursor.valid; cursor.next())
    bytes[isUserBucket(cursor.bucket) ? "dead" : "live"] += VERSION_BYTES + cursor.key.length + cursor.value.length;
  // The engine weighs versions as they are stored. Compressed ones take less space than the cursor shows.
  const storedBytes = tree.liveTables.reduce((sum, { footer }) => sum + footer.blocksBytes, 0);
  const deadBytes = Math.min(bytes.dead, storedBytes);
  if (deadBytes <= DEAD_PER_LIVE_MAX * bytes.live) return null;
  return `the tables keep ${deadBytes} dead bytes beside ${bytes.live} others`;
}

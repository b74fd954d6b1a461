/** Mistakes in snapshots and history that the simulator's chronicle must find (planted-bugs.ts). */

function bug(seedCount: number, ...changes: readonly (readonly [file: string, text: string, replacement: string])[]) {
  return {
    changes: changes.map(([file, text, replacement]) => ({ file, text, replacement })),
    seedCount,
    weather: "transfers" as const,
  };
}

const BARRIER = "src/cluster/moments/barrier.ts";

export const PLANTED_PAST_BUGS = {
  "a moment is taken without a pause": bug(
    500,
    [BARRIER, "group.isPaused = true", "group.isPaused = false"],
    [BARRIER, " && !isAbove(group.newestStamp, stamp)", ""],
  ),
  "a leader goes on below a moment": bug(500, [BARRIER, "group.observeStamp(moment.stamp);", ""]),
  "the past is read before the log has passed it": bug(
    500,
    ["src/cluster/moments/past-routes.ts", 'query.kind === "versions" || this.#hasReached(shard, query.stamp)', "true"],
    ["src/shard/past/past-reads.ts", "isAbove(query.stamp, applied)", "false"],
  ),
  "a compaction forgets the history": bug(500, [
    "src/storage/survivors.ts",
    "retention.histories?.get(bucket) ?? null",
    "null",
  ]),
  "a durable pin is lost at a restart": bug(500, [
    "src/shard/past/load-past.ts",
    "if (pin !== null) store.pins.set(pin);",
    "",
  ]),
};

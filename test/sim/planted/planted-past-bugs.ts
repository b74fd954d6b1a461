/** Mistakes in snapshots and history that the simulator's chronicle must find (planted-bugs.ts). */

function bug(seedCount: number, ...changes: readonly (readonly [file: string, text: string, replacement: string])[]) {
  return {
    changes: changes.map(([file, text, replacement]) => ({ file, text, replacement })),
    seedCount,
    weather: "transfers" as const,
  };
}

export const PLANTED_PAST_BUGS = {
  "the past is read before the log has passed it": bug(
    500,
    ["src/cluster/moments/past-routes.ts", 'query.kind === "versions" || this.#hasReached(shard, query.stamp)', "true"],
    ["src/shard/past/past-reads.ts", "isAbove(query.stamp, applied)", "false"],
  ),
  "a compaction forgets the history": bug(500, [
    "src/engine/lsm/compaction/survivors.ts",
    "retention.histories?.get(bucket) ?? null",
    "null",
  ]),
  "a durable pin is lost at a restart": bug(500, [
    "src/shard/apply/apply-pins.ts",
    "if (pin !== null) store.pins.set(pin);",
    "",
  ]),
};

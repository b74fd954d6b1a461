/** Mistakes in the growth of a running cluster (see `planted-bugs.ts`). */

function change(file: string, text: string, replacement: string) {
  return { file: `src/${file}.ts`, text, replacement };
}

function bugOf(seedCount: number, ...changes: ReturnType<typeof change>[]) {
  return { changes, seedCount, weather: "growth" } as const;
}

function bug(seedCount: number, ...where: Parameters<typeof change>) {
  return bugOf(seedCount, change(...where));
}

export const PLANTED_GROWTH_BUGS = {
  "a fence misses a new shard": bug(
    10,
    "cluster/catalog/bucket-admin",
    "length: this.#access.shardCount",
    "length: Math.min(3, this.#access.shardCount)",
  ),
  "nodes compute different first voters": bug(
    50,
    "cluster/members/identity",
    "firstVotersOf(this.members.shards, shard) ?? this.founders",
    "firstVotersOf(this.members.shards, shard)?.filter((id) => id <= this.nodeId + 1) ?? this.founders",
  ),
  "the new id opens before the last fence": {
    seedCount: 20,
    weather: "growth",
    changes: [
      change("shard/apply/apply-commit", "if (stamp !== null && lock.move !== undefined) return", "if (false) return"),
      change("cluster/growth/running-move", "...shardsOf(from).map((shard) => this.#ensureFence(shard)),", ""),
    ],
  },
  "a parked put is admitted behind a proposed fence": bug(
    20,
    "cluster/group/step-admission",
    "stamp === null || held.lock.move === undefined",
    "true",
  ),
  "a round omits tombstones": bug(
    20,
    "shard/reads/move-reads",
    "(row.kind === VersionKind.tombstone && this.#read.since === null)",
    "row.kind === VersionKind.tombstone",
  ),
  "a round passes an unfinished commit": bug(
    500,
    "cluster/locks/lock-gate",
    "isLocked ? [] : this.writersOf(bucketOf(work))",
    'isLocked || read.type === "move" ? [] : this.writersOf(bucketOf(work))',
  ),
  "an old session executes in a target": bug(50, "shard/apply/apply-session", "movedAt === undefined", "true"),
  "a target collects the pages of a bucket that is arriving": bug(
    100,
    "shard/reads/garbage-walk",
    "isArriving(this.#context.systemValue(arrivalKey(bucket)))",
    "false",
  ),
  "a renamed collection leaves its pages behind": bug(300, "shard/reads/move-reads", "before !== now", "false"),
  "DBSIZE continues across the switch": bug(
    50,
    "cluster/api/request",
    "(moveCount * LAYOUT_SHARDS + (shard ?? 0)) * LAYOUT_SHARDS + width",
    "0",
  ),
  "a stale read meets a half-filled replica": bug(300, "cluster/routing/dispatcher", "bucket.moveCount > 0", "false"),
  "the archive continues across a move": bug(50, "shard/apply/apply-commit", "endArchivePins(context);", "undefined;"),
  "a write with a lost answer runs under both ids": bugOf(
    100,
    change(
      "shard/apply/apply-commit",
      "roomToEndArchivePins(context)",
      "((context.store.receipts.fenced = context.store.receipts.index), roomToEndArchivePins(context))",
    ),
    change(
      "shard/store/receipts",
      "  byteCount = 0;\n  readonly #bytesMax",
      "  byteCount = 0;\n  get index() { return this.#index; }\n  readonly #bytesMax",
    ),
    change(
      "shard/store/receipts",
      "outcomesOf(run, wanted))",
      "run.index < this.fenced ? [] : outcomesOf(run, wanted))",
    ),
  ),
  "FLUSHDB resets a width": bug(
    50,
    "shard/apply/apply-catalog",
    "bucketEntry(id, known.seed, known.profile, known.revision)",
    "bucketEntry(id, known.seed, (({ width, ...rest }) => rest)(known.profile), known.revision)",
  ),
  "a growth spreads a unique index": bug(
    50,
    "cluster/growth/move-rules",
    'moveRefusal(bucket, { kind: "spread" }, shardCount)',
    'moveRefusal({ ...bucket, indexes: bucket.indexes.filter((one) => !one.isUnique) }, { kind: "spread" }, shardCount)',
  ),
  "a power cut loses an unsynced copy": bug(
    100,
    "cluster/routing/dispatcher",
    "new Write().set(type, rangeOf(key), rangeOf(value), modifiers).copy()",
    "Object.assign(new Write().set(type, rangeOf(key), rangeOf(value), modifiers).copy(), type === 52 && { durability: 0xffff })",
  ),
};

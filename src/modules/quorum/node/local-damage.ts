/**
 * Restores the local shard after it has lost data: the range of a damaged table or value file, or its whole directory.
 *
 *   1  The affected buckets are recorded in node.meta as *lacking*. This node still stores their writes, but it counts
 *      for no level (replica.ts).
 *   2  The range is dropped in the damaged table and in all older ones. Otherwise an older value could return whose
 *      tombstone was in the damaged table.
 *   3  Every other holder is asked to sweep. When all these sweeps have reached this node, it is whole again.
 *
 * Nothing is dropped, and no bucket becomes whole, unless each of its keys has another owner. Main thread only.
 */
import { viewOf } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { LOCAL_DIRECTORY, type NodeId } from "../../../core/ids.ts";
import { QUORUM_TOPIC, type QuorumFigures, SWEEP_TOPIC } from "../../../core/reports/quorum-report.ts";
import { awaited, awaitedAll, run, type Waiting } from "../../../core/waiting.ts";
import { RING_FILE } from "../../../record/system/ring-format.ts";
import { type Answer, type Question, whyNot } from "../../../cluster/link/shard-questions.ts";
import type { SweepParts } from "./page-sweep.ts";
import { pause } from "./quorum-host.ts";
import type { RingBucket } from "../../../cluster/members/token-ring.ts";

const RETRY_MS = 1_000;
const SWEEP_POLL_MS = 250;

export class LocalDamage {
  readonly #parts: SweepParts;
  #isBusy = false;
  /** Selects one of the damaged files, so that one that must stay does not hold up the others. */
  #attempt = 0;
  #lastObstacle = "";

  /** Make it before the local shard is opened. Throws MISSING_FILE, DISKFULL, IO. */
  constructor(parts: SweepParts) {
    const { identity, ring, environment } = parts.node;
    this.#parts = parts;
    if (identity.lackingBuckets !== undefined && !identity.hasFilesIn(LOCAL_DIRECTORY)) {
      if (ring.current === null) {
        const what = `${LOCAL_DIRECTORY} and ${RING_FILE.name} are both missing from the data directory`;
        throw new EnvelopeError("MISSING_FILE", `${what}; put one of them back, or replace this member`);
      }
      identity.saveLackingBuckets([...ring.current.buckets.keys()]);
      environment.log.error("the local shard is missing; other owners will fill a new one", {});
    }
    parts.local.lackingIds = new Set(identity.lackingBuckets);
  }

  get figures(): QuorumFigures["damage"] {
    const quarantined = this.#parts.local.group?.quarantinedCount ?? 0;
    return { quarantined, lacking: this.#lacking.map(({ name }) => name) };
  }

  /** Records that the local shard exists, before it acknowledges its first write. Later its absence means a loss. */
  noteOpen(): void {
    if (this.#parts.node.identity.lackingBuckets === undefined && !this.#parts.local.isStarting) this.#save([]);
  }

  tick(): void {
    const { group } = this.#parts.local;
    this.noteOpen();
    if (this.#isBusy || group?.accepting !== true) return;
    if (group.quarantinedCount + this.#lacking.length > 0) run(this.#mend());
  }

  get #lacking(): readonly RingBucket[] {
    const { node, local } = this.#parts;
    return [...local.lackingIds].flatMap((id) => node.ring.current?.buckets.get(id) ?? []);
  }

  *#mend(): Waiting {
    const { node, local } = this.#parts;
    this.#isBusy = true;
    const obstacle = local.group!.quarantinedCount > 0 ? yield* this.#dropRange() : null;
    if (obstacle !== null && obstacle !== this.#lastObstacle)
      node.environment.log.info("damage is not repaired yet", { shard: LOCAL_DIRECTORY, why: obstacle });
    this.#lastObstacle = obstacle ?? "";
    if (obstacle !== null || local.group!.quarantinedCount === 0) yield* this.#refill();
    yield* pause(node, RETRY_MS);
    this.#isBusy = false;
  }

  /** Returns what prevents it, or null. */
  *#dropRange(): Waiting<string | null> {
    const { node, local, counts } = this.#parts;
    const begin = { type: "repairBegin", attempt: this.#attempt++ } as const;
    const buckets = this.#bucketsIn(yield* this.#askShard({ ...begin, holds: false }));
    if (buckets === null) return "the damage is in the log, which is released after the next flush";
    // The hints in the range may be the only other copy of some writes, so their delivery comes first.
    for (let count = -1; count !== counts.hintsDelivered; yield* pause(node, RETRY_MS)) count = counts.hintsDelivered;
    const reports = yield* this.#askHolders(QUORUM_TOPIC, this.#others);
    if (reports === null) return "not all other holders are reachable";
    const isSound = (id: NodeId, { name }: RingBucket): boolean => {
      const damage = reports.get(id)?.damage;
      return damage?.quarantined === 0 && !damage.lacking.includes(name);
    };
    const alone = buckets.find((bucket) => !this.#hasOtherOwners(bucket, (id) => isSound(id, bucket)));
    if (alone !== undefined) return `some keys of the bucket ${alone.name} have no other undamaged owner`;
    if (!this.#save([...local.lackingIds, ...buckets.map(({ id }) => id)])) return "node.meta cannot be written";
    // Requests that were admitted before still count for their levels, so they must not see the drop.
    yield* pause(node, node.settings.requestTimeoutMs);
    const held = this.#bucketsIn(yield* this.#askShard({ ...begin, holds: true }));
    if (held?.every(({ id }) => local.lackingIds.has(id)) !== true) {
      local.group!.port.link.send({ type: "repairAbandon" });
      node.turns.wake();
      return "more damage has been found";
    }
    const ended = yield* this.#askShard({ type: "repairDrop" });
    return ended.type === "done" && ended.result.kind === "ok" ? null : whyNot(ended);
  }

  /** Gives up if the layout changes, because a sweep fills only the owners of its own layout. */
  *#refill(): Waiting {
    const { node, local } = this.#parts;
    const ring = node.ring.current!;
    const filled = this.#lacking.filter((bucket) => this.#hasOtherOwners(bucket, () => true));
    if (filled.length === 0 || ring.layout.phase === "moving") return;
    // A write that this node has acknowledged and lost may still be on its way to the other owners.
    yield* pause(node, node.settings.requestTimeoutMs);
    if ((yield* this.#askHolders(QUORUM_TOPIC, this.#others)) === null) return;
    const swept = yield* awaitedAll(this.#others, (id, done: (hasSwept: boolean) => void) =>
      run(this.#sweepBy(id, ring.layout.number), done),
    );
    if (swept.includes(false) || node.ring.current?.layout.number !== ring.layout.number) return;
    const stillLacking = [...local.lackingIds].filter((id) => !filled.some((one) => one.id === id));
    if (this.#save(stillLacking))
      node.environment.log.info("damage was repaired", { shard: LOCAL_DIRECTORY, lacking: this.#lacking.length });
  }

  /**
   * Repeats the sweep of one holder until it has reached this node, so that a lost frame does not void the sweeps of
   * the others. It gives up instead if a file here is damaged, because other holders may be waiting for its repair.
   */
  *#sweepBy(holder: NodeId, layoutNumber: number): Waiting<boolean> {
    const { node, local } = this.#parts;
    const isMissed = (name: string): boolean => [node.identity.nodeName, node.members.nameOf(holder)].includes(name);
    let begunCount: number | null = null;
    while (node.ring.current?.layout.number === layoutNumber) {
      const topic: string = begunCount === null ? SWEEP_TOPIC : QUORUM_TOPIC;
      const report = (yield* this.#askHolders(topic, [holder]))?.get(holder);
      let isRunning = report !== undefined;
      if (report !== undefined && begunCount === null) {
        if (report.epoch !== node.ring.current?.epoch) return false;
        begunCount = report.sweeps.begunCount;
      } else if (report !== undefined) {
        const { last, keyCount } = report.sweeps;
        if (last !== null && last.number > begunCount! && !last.missed.some(isMissed)) return true;
        isRunning = keyCount !== null;
        if (!isRunning) begunCount = null;
      }
      if (!isRunning && local.group?.quarantinedCount !== 0) return false;
      yield* pause(node, isRunning ? SWEEP_POLL_MS : RETRY_MS);
    }
    return false;
  }

  /** The buckets in the ranges that a repair concerns; null if there are no ranges. */
  #bucketsIn(answer: Answer): readonly RingBucket[] | null {
    if (answer.type !== "repairWanted" || answer.ranges.length === 0) return null;
    return [...this.#parts.node.ring.current!.buckets.values()].filter(({ id }) =>
      answer.ranges.some((range) => bucketOf(range.smallest) <= id && id <= bucketOf(range.largest)),
    );
  }

  /** During a move only the former owners are known to have all keys. */
  #hasOtherOwners({ owners }: RingBucket, isEligible: (id: NodeId) => boolean): boolean {
    const { ring, identity } = this.#parts.node;
    return (ring.current!.layout.phase === "moving" ? owners.former : owners.present).every(
      (ids) => !ids.includes(identity.nodeId) || ids.some((id) => id !== identity.nodeId && isEligible(id)),
    );
  }

  get #others(): readonly NodeId[] {
    const { ring, identity } = this.#parts.node;
    return ring.current!.layout.holders.filter((id) => id !== identity.nodeId);
  }

  /** Null unless all of them answer. */
  *#askHolders(topic: string, ids: readonly NodeId[]): Waiting<Map<NodeId, QuorumFigures> | null> {
    const reports = yield* awaitedAll(ids, (id, answer: (report: QuorumFigures | null) => void) =>
      this.#parts.node.questions.ask(id, topic, null, ({ report }) => answer(report as QuorumFigures | null)),
    );
    return reports.includes(null) ? null : new Map(ids.map((id, place) => [id, reports[place]!]));
  }

  #askShard(question: Question): Waiting<Answer> {
    return awaited((done) => this.#parts.local.group!.ask(question, done));
  }

  /** False if the disk has refused it. */
  #save(lackingIds: readonly number[]): boolean {
    const ids = new Set(lackingIds);
    const isSaved = !(caught(() => this.#parts.node.identity.saveLackingBuckets([...ids])) instanceof EnvelopeError);
    if (isSaved) this.#parts.local.lackingIds = ids;
    return isSaved;
  }
}

/** A bound of a range begins with its bucket's id, big-endian. */
function bucketOf(bound: Uint8Array): number {
  return viewOf(bound).getUint32(0);
}

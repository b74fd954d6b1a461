/** Compares the shards that this node leads, one after another, at a set rate. Main thread only. */
import type { NodeId } from "../../core/ids.ts";
import type { Waiting } from "../../core/waiting.ts";
import { isError } from "../../record/result.ts";
import { comparePlaces, type KeyPlace, SHARD_END, SHARD_START } from "../../record/system/compare-format.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { KeyWalk } from "./key-walk.ts";
import type { CompareParts } from "./replicas.ts";

/** The work for a page and for a key, in bytes that take as long to hash. */
const PAGE_COST_BYTES = 64 * 1024;
const KEY_COST_BYTES = 128;
/** The pause before each pass counts as this many bytes, so that a small database is not compared all the time. */
const PAUSE_BYTES = 512 * 1024 * 1024;
/** A shard whose log has not grown is compared this rarely, because each comparison makes the log grow. */
const UNCHANGED_MS = 24 * 3_600_000;

interface Progress {
  from: KeyPlace;
  unknown: readonly NodeId[];
  /** The activity of the group and the time, when the last pass over the shard ended. */
  activity: number;
  endedMs: number;
}

export class BackgroundPass {
  /** 0: no pass. */
  bytesPerSecond = 0;
  /** The number of shards that were compared to their end. */
  shardCount = 0;
  readonly #node: CompareParts;
  readonly #walk: KeyWalk;
  readonly #progress = new Map<number, Progress>();
  #shard = 0;
  #owedBytes = PAUSE_BYTES;
  #sinceMs: number;

  constructor(node: CompareParts, walk: KeyWalk) {
    this.#node = node;
    this.#walk = walk;
    this.#sinceMs = node.time.monotonicMs();
  }

  /** A change of the rate also changes the pause that is under way. */
  get isDue(): boolean {
    const paidBytes = ((this.#node.time.monotonicMs() - this.#sinceMs) / 1000) * this.bytesPerSecond;
    return this.bytesPerSecond > 0 && paidBytes >= this.#owedBytes;
  }

  /** Compares the next page, or ends the pass. */
  *step(): Waiting {
    const { lanes, time } = this.#node;
    while (this.#shard < lanes.length && !this.#needsPass(lanes[this.#shard]!.group)) this.#shard += 1;
    const group = lanes[this.#shard]?.group;
    this.#sinceMs = time.monotonicMs();
    this.#owedBytes = group === undefined ? PAUSE_BYTES : PAGE_COST_BYTES;
    if (group === undefined) {
      this.#shard = 0;
      return;
    }
    const progress = this.#progress.getOrInsert(group.shard, {
      from: SHARD_START,
      unknown: [],
      activity: 0,
      endedMs: 0,
    });
    const page = yield* this.#walk.page(group.shard, progress.from, SHARD_END, progress.unknown);
    if (isError(page)) {
      this.#shard += 1;
      return;
    }
    for (const { byteCount, keyCount } of page.parts) this.#owedBytes += byteCount + keyCount * KEY_COST_BYTES;
    Object.assign(progress, { from: page.next, unknown: page.unknown });
    if (comparePlaces(page.next, SHARD_END) < 0) return;
    const activity = page.unknown.length === 0 ? group.activity : 0;
    Object.assign(progress, { from: SHARD_START, unknown: [], activity, endedMs: time.monotonicMs() });
    this.shardCount += 1;
    this.#shard += 1;
  }

  /** A time mark must start no pass, whose entries would carry the wrong time that the mark has avoided. */
  #needsPass({ shard, accepting, configuration: { voters }, activity }: ShardGroup): boolean {
    const { health, time } = this.#node;
    if (!accepting || voters.filter((voter) => health.isConnected(voter)).length < 2) return false;
    const last = this.#progress.get(shard);
    return last === undefined || activity > last.activity || time.monotonicMs() - last.endedMs >= UNCHANGED_MS;
  }
}

/**
 * The operator who adds shards in the weather `growth`, and a client of buckets that are created over the new shards.
 * It must hold that
 *
 *   - no node counts a shard as usable before every member has recorded it
 *   - all first voters of a shard know the same first voters
 *   - a snapshot and a backup of a wide bucket show all keys of one transaction
 *   - an emptied bucket keeps its width, and its old id is fenced in all its shards
 *   - a growth leaves a bucket with a unique index in its shard
 */
import { EMPTY_BYTES, text, utf8 } from "../core/bytes/bytes.ts";
import type { Stamp } from "../core/stamp.ts";
import { parseDefinition } from "../indexing/definition.ts";
import { CommandType } from "../record/command-format.ts";
import { integerResult, isError, type Result } from "../record/result.ts";
import { censusOf, holds } from "./faults/rest.ts";
import { type Request, transact, WHOLE_SCAN, working, writing } from "./requests.ts";
import type { SimNode } from "./sim-node.ts";
import { backupRows, takeMoment, type Task, type Tasks } from "./tasks.ts";
import { NodeIndexes } from "../modules/query/node.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => utf8(`wide/${i}`));
const ALL_KEYS = { ...WHOLE_SCAN, prefix: EMPTY_BYTES, entriesMax: 100, bytesMax: 4096 };
/** No other client uses this database. */
const WITH_UNIQUE_INDEX = "14";
const LEASE_MS = 2000;
/** A page has only a few rows, so that the pages of several shards are merged again and again. */
const PAGE_BYTES = 64;
const ORDER_MS_MAX = 1500;
const POLL_MS = 40;

interface GrowthClientOptions {
  readonly finalShardCount: number;
  /** Whether the last order also widens the buckets. Some clients rely on their places. */
  readonly widens: boolean;
}

export class GrowthClients {
  readonly violations: string[] = [];
  readonly #tasks: Tasks;
  readonly #nodes: readonly SimNode[];
  readonly #finalCount: number;
  readonly #widens: boolean;
  /** By shard, as the first node has reported them. */
  readonly #firstVoters = new Map<number, string>();
  /** Ids whose retirement was acknowledged. */
  readonly #retired: { readonly id: number; readonly width: number }[] = [];
  #checkedCount = 0;

  /** `ordered` is called in the process that has just logged new shards. */
  constructor(tasks: Tasks, nodes: readonly SimNode[], options: GrowthClientOptions, ordered: () => void) {
    this.#tasks = tasks;
    this.#nodes = nodes;
    this.#finalCount = options.finalShardCount;
    this.#widens = options.widens;
    tasks.start("growth", [this.#operate(ordered), this.#use(), ...(options.widens ? [indexUniquely(tasks)] : [])]);
  }

  /** Call this after every event. */
  look(): void {
    for (const node of this.#nodes) {
      const count = node.coordinator?.status.shardCount ?? 0;
      if (count > this.#checkedCount) this.#checkUsable(node, count);
    }
  }

  /** Call this at rest. */
  judgeAtRest(): void {
    for (const { name, width, indexes } of this.#nodes.flatMap(({ coordinator }) => coordinator?.buckets.list() ?? []))
      if (width > 1 && indexes.some(({ isUnique }) => isUnique)) this.violations.push(`${name} spreads a unique index`);
    for (const { id, width } of this.#retired) {
      for (const node of this.#nodes) {
        const open = node.lanes.slice(0, width).find(({ group }) => holds(node, group.shard) && !group.isFenced(id));
        if (open !== undefined)
          this.violations.push(`${node.name}/${open.group.shard} lacks the fence of bucket ${id}`);
      }
    }
  }

  #checkUsable(witness: SimNode, count: number): void {
    this.#checkedCount = count;
    for (const { name, running, isRetired } of this.#nodes) {
      const isMember = witness.members.some((member) => member.name === name);
      if (running === null || isRetired || !isMember) continue;
      if (running.identity.openedShardCount < count)
        this.violations.push(`${witness.name} uses ${count} shards before ${name} has recorded them`);
      for (let shard = running.identity.shardCount; shard < count; shard++) {
        const voters = running.identity.firstVotersOf(shard).join();
        if (voters !== "" && this.#firstVoters.getOrInsert(shard, voters) !== voters)
          this.violations.push(`${name} has other first voters of shard ${shard}: ${voters}`);
      }
    }
  }

  #order(count: number): Request {
    if (this.#widens && count === this.#finalCount)
      return working(({ growth }) => growth.grow(count, { forgetPast: true }));
    return working((node) =>
      this.#nodes.find(({ coordinator }) => coordinator === node)!.running!.membership.shards.add(count),
    );
  }

  /** Half of the runs grow twice, and the second order may meet the first. */
  *#operate(ordered: () => void): Task {
    const tasks = this.#tasks;
    const { random } = tasks;
    for (const count of random.chance(0.5) ? [this.#finalCount - 1, this.#finalCount] : [this.#finalCount]) {
      const dueMs = tasks.nowMs + random.below(ORDER_MS_MAX);
      while (tasks.nowMs < dueMs && !tasks.isClosing) yield this.#usableCount;
      const order: Request = (node, waiter, ...rest) => {
        const resolve = (tag: number, result: Result): void => {
          waiter.resolve(tag, result);
          if (!isError(result) && !tasks.isClosing) ordered();
        };
        this.#order(count)(node, { resolve }, ...rest);
      };
      while (isError(yield order)) yield* this.#removeLost();
    }
  }

  /** A growth waits for a member that is gone for good, so the operator removes it after the faults. */
  *#removeLost(): Task {
    const tasks = this.#tasks;
    const lost = censusOf(this.#nodes).find(({ name, state }) => state === "member" && tasks.isRetired(name));
    if (tasks.isClosing && lost !== undefined) yield working(({ members }) => members.remove(lost.name, true));
  }

  /** Waits a little, and answers with the node's count. */
  readonly #usableCount: Request = ({ status }, waiter, tag) =>
    this.#tasks.later(POLL_MS, () => waiter.resolve(tag, integerResult(status.shardCount)));

  /** The last count gets a round also if it becomes usable only after the faults. */
  *#use(): Task {
    for (let round = 0, doneCount = 0; !this.#tasks.isClosing || doneCount < this.#finalCount; round++) {
      const usable = yield this.#usableCount;
      if (usable.kind !== "integer") continue;
      if (usable.value < this.#finalCount) yield* this.#removeLost();
      const [kept, emptied] = [`kept${usable.value}`, `emptied${usable.value}`];
      if (!(yield* created(kept)) || !(yield* created(emptied))) continue;
      const operations = KEYS.map((key) => writing(CommandType.put, key, utf8(String(round))));
      if (isError(yield transact(kept, { conditions: [], operations }))) continue;
      yield* this.#readMoment(kept);
      if (yield* this.#empty(emptied)) doneCount = Number(usable.value);
    }
  }

  *#readMoment(name: string): Task {
    const moment = yield* takeMoment({ leaseMs: LEASE_MS, isDurable: true });
    if (moment === null) return;
    for (const read of [scanned, backedUp]) {
      const values = yield* read(name, moment.stamp);
      if (values !== null && (values.length !== KEYS.length || new Set(values).size !== 1))
        this.violations.push(`the bucket ${name} was ${read.name} as ${values.join()}`);
    }
    yield working(({ moments }) => moments.release(moment));
  }

  *#empty(name: string): Task<boolean> {
    const retired = this.#retired;
    const { violations } = this;
    const result = yield working(function* ({ buckets }) {
      yield* buckets.lookUp(name);
      const { id, width, moveCount } = buckets.ref(name);
      yield* buckets.renew(name);
      const after = buckets.ref(name);
      if (after.moveCount === moveCount && after.width !== width)
        violations.push(`FLUSHDB has changed the width of ${name} from ${width} to ${after.width}`);
      retired.push({ id, width });
    });
    return !isError(result);
  }
}

/** Gives a spread bucket a unique index while it has only one shard, as the command does. */
function* indexUniquely(tasks: Tasks): Task {
  const definition = parseDefinition("email", { fields: { email: "string" }, unique: true });
  const create = working((coordinator) =>
    coordinator
      .partOf(NodeIndexes)
      .change(coordinator.buckets.ref(WITH_UNIQUE_INDEX), (bucket, number) =>
        bucket.width > 1 || bucket.indexes.length > 0 ? bucket.indexes : [{ ...definition, number }],
      ),
  );
  while (isError(yield create) && !tasks.isClosing);
}

function* created(name: string): Task<boolean> {
  const result = yield working(function* ({ buckets }) {
    if (buckets.ref(name).id === 0) yield* buckets.create(name, {});
  });
  return !isError(result) || result.code === "BUCKET_EXISTS";
}

/** The values of a bucket at a moment; null after an error. */
function* scanned(name: string, stamp: Stamp): Task<readonly string[] | null> {
  const values: string[] = [];
  for (let shard = 0, shardCount = 1; shard < shardCount; shard++) {
    const page = yield ({ moments }, waiter) => {
      shardCount = Math.max(shardCount, moments.at(stamp).shardCount);
      moments.at(stamp).scan({ name }, shard, ALL_KEYS, waiter, 0);
    };
    if (page.kind !== "entries") return null;
    values.push(...page.entries.map(({ value }) => text(value)));
  }
  return values;
}

/** As `scanned`, the way a tool for backups reads. */
function* backedUp(name: string, stamp: Stamp): Task<readonly string[] | null> {
  const rows = yield* backupRows(name, stamp, null, PAGE_BYTES);
  return rows?.map(({ value }) => text(value ?? EMPTY_BYTES)) ?? null;
}

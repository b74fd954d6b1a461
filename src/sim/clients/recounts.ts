/**
 * Counts keys, entries and groups in single replicas, and compares each result with a walk over the replica's values at
 * the same instant. A count through the cluster is no snapshot, so its check must allow for concurrent writes. This one
 * is exact, and so frequent that remembered counts meet every kind of write, expiry, repair and move.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import type { Random } from "../../core/random.ts";
import { stampMs, stampOf } from "../../core/stamp.ts";
import { shardsOf } from "../../core/token-table.ts";
import type { IndexDefinition } from "../../indexing/definition.ts";
import { isUnready } from "../../indexing/index-reads.ts";
import { plainPart } from "../../modules/query/language/parts.ts";
import { type PlannedQuery, planQuery } from "../../modules/query/plan/planner.ts";
import { keptAnswer } from "../../modules/query/run/query-step.ts";
import { race } from "../../modules/query/run/race.ts";
import { OK } from "../../record/result.ts";
import type { ReadableParts } from "../../shard/reads/direct-reads.ts";
import type { SimNode } from "../sim-node.ts";
import type { Task, Tasks } from "../tasks.ts";
import { GOODS, PEOPLE } from "./index-clients.ts";
import { PREFIXES, randomCount } from "./random-documents.ts";

const PAUSE_MS = 10;
/** The steps of some counts end within a stretch. */
const VISITS = [8, 2048, 2048];
const GROUPED_FIELDS = ["color", "size", "email"];

interface Replica {
  readonly parts: ReadableParts;
  readonly bucket: number;
  readonly nowMs: number;
}

interface Count {
  readonly options: object;
  readonly by: string | null;
  readonly readable: readonly string[];
}

export function* recount(tasks: Tasks, nodes: readonly SimNode[]): Task {
  while (!tasks.isClosing) {
    yield tasks.pause(PAUSE_MS);
    yield (coordinator, waiter, tag) => {
      const node = nodes.find((one) => one.coordinator === coordinator);
      if (node !== undefined) node.disk.spare(() => recountAt(tasks, node, coordinator));
      waiter.resolve(tag, OK);
    };
  }
}

function recountAt({ random, violations }: Tasks, node: SimNode, coordinator: Coordinator): void {
  const bucket = coordinator.buckets.ref(random.pick([GOODS, PEOPLE]));
  for (const shard of bucket.id === 0 ? [] : shardsOf(bucket)) {
    const parts = node.currentParts(shard);
    if (parts === null || parts.context.fences.has(bucket.id)) continue;
    // No reader's time is before that of the log, up to which compactions drop expired keys.
    const nowMs = Math.max(coordinator.wallMs(), stampMs(stampOf(parts.applier)));
    const replica = { parts, bucket: bucket.id, nowMs };
    for (const index of [undefined, random.pickIfAny(bucket.indexes)]) {
      const fault = wrongCount(replica, bucket.indexes, randomCountOf(random, index), random.pick(VISITS));
      if (fault !== null) violations.push(`in shard ${shard} of ${node.name}, the count in ${bucket.name} ${fault}`);
    }
  }
}

/** Without an index, it counts keys. Some users may read only a prefix. */
function randomCountOf(random: Random, index: IndexDefinition | undefined): Count {
  const readable = [random.chance(0.8) ? "" : random.pick(PREFIXES)];
  const prefix = index?.prefixes[0] ?? random.pick(["", "", ...PREFIXES, `a/${random.below(10)}`]);
  const where = (index && randomCount(random, index.fields[0]!.name, prefix)?.where) ?? {};
  const fields = index?.fields.map(({ name }) => name).filter((name) => GROUPED_FIELDS.includes(name)) ?? [];
  return { options: { where, prefix }, by: (random.chance(0.5) && random.pickIfAny(fields)) || null, readable };
}

function wrongCount(
  replica: Replica,
  indexes: readonly IndexDefinition[],
  count: Count,
  visitsMax: number,
): string | null {
  const { options, by, readable } = count;
  const terms = { readable, parts: [plainPart("count", null, by)] };
  const counted = caught(() => resultOf(replica, planQuery(indexes, options, terms), visitsMax));
  if (counted === null || counted instanceof EnvelopeError) return null;
  // A walk backwards uses no remembered count.
  const scan = planQuery([], { ...options, scan: true, reverse: true }, terms);
  const walked = caught(() => resultOf(replica, scan, Infinity));
  if (walked === counted || walked instanceof EnvelopeError) return null;
  return `${JSON.stringify(count)} is ${counted}, but its values give ${walked}`;
}

/** Null if the index is not ready. Throws CORRUPTION. */
function resultOf({ parts, bucket, nowMs }: Replica, planned: PlannedQuery, visitsMax: number): string | null {
  const running = race(planned, [0]);
  let next = running.next([]);
  while (!next.done) {
    const { steps, wasteMax } = next.value;
    const answers = steps.map(({ step }) =>
      parts.applier.modules.query(bucket, { ...step, visitsMax, wasteMax }, nowMs),
    );
    next = running.next(answers.map((answer) => (isUnready(answer) ? answer : keptAnswer(answer))));
  }
  if (isUnready(next.value)) return null;
  const { totals, matchCount } = next.value.page;
  return JSON.stringify(totals?.results(0) ?? matchCount);
}

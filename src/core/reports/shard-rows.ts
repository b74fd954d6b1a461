/** The shards of a cluster and their replicas, put together from the reports of all nodes. */
import type { ClusterReport, NodeFigures, PeerFigures, ShardFigures } from "./node-figures.ts";

export type Figures = ClusterReport<NodeFigures>;

export interface ReplicaRow {
  readonly shard: number;
  readonly node: string;
  readonly role: ShardFigures["role"] | "learner" | "unknown";
  /** Committed entries that it has not confirmed to the leader. */
  readonly lagEntries: number | null;
  readonly appliedIndex: number | null;
  /** From 0 to 1. */
  readonly memtableFill: number | null;
  /** The size of the active memtable, the tables and the value files. */
  readonly bytes: number | null;
  readonly debtBytes: number | null;
  readonly tablesPerLevel: readonly number[];
}

export interface ShardRow {
  readonly shard: number;
  /** Null unless it answers reads. */
  readonly leader: string | null;
  readonly term: number;
  readonly writable: boolean;
  readonly commitIndex: number;
  /** The lag of the replica that is furthest behind. */
  readonly lagEntries: number | null;
  /** The size of the largest replica. */
  readonly bytes: number | null;
  readonly replicas: readonly ReplicaRow[];
}

export function figuresOf(figures: Figures | null, node: string): NodeFigures | null {
  return figures?.nodes.find(({ name }) => name === node)?.report ?? null;
}

/** What the other nodes report about a member. */
export function viewsOf({ nodes }: Figures, member: string): readonly PeerFigures[] {
  return nodes.flatMap(({ report }) => report?.peers.find(({ name }) => name === member) ?? []);
}

/** Why another node has refused a member for its release. */
export function refusalOf(figures: Figures, member: string): string | undefined {
  return viewsOf(figures, member).find(({ refusal }) => refusal !== undefined)?.refusal;
}

/** The members that are behind. The node that was asked may be cut off from a leader, so every view counts. */
export function laggingIn({ nodes }: Figures): NonNullable<NodeFigures["lagging"]> {
  const views = Map.groupBy(
    nodes.flatMap(({ report }) => report?.lagging ?? []),
    ({ name }) => name,
  );
  return Array.from(views.values(), (all) => all.find(({ cause }) => cause !== undefined) ?? all[0]!);
}

/** The largest of the known values. */
export function largest(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : Math.max(...known);
}

export function shardRows(figures: Figures): readonly ShardRow[] {
  const isLedUnseen = ({ readable, leader }: ShardFigures): boolean =>
    readable && figuresOf(figures, leader ?? "") === null;
  return (figuresOf(figures, figures.node)?.shards ?? []).map((own) => {
    const views = figures.nodes.flatMap(({ report }) => report?.shards[own.shard] ?? []);
    // A deposed leader may not know of the newer term yet.
    const [leading] = views.filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term);
    // If the figures of the leader are missing, its followers know it.
    const view = leading ?? [own, ...views].find((one) => isLedUnseen(one) && one.term >= own.term) ?? own;
    const { shard, term, writable, commitIndex } = view;
    const replicas = [...view.voters, ...view.learners]
      .sort()
      .map((node) => replicaRow(node, view, figuresOf(figures, node)?.shards[shard]));
    const lagEntries = largest(replicas.map((replica) => replica.lagEntries));
    const bytes = largest(replicas.map((replica) => replica.bytes));
    return {
      shard,
      leader: view.readable ? view.leader : null,
      term,
      writable,
      commitIndex,
      lagEntries,
      bytes,
      replicas,
    };
  });
}

function replicaRow(node: string, group: ShardFigures, own: ShardFigures | undefined): ReplicaRow {
  const storage = own?.storage;
  return {
    shard: group.shard,
    node,
    role: own === undefined ? "unknown" : group.learners.includes(node) ? "learner" : own.role,
    lagEntries: node === group.leader ? 0 : (group.lags.find(({ name }) => name === node)?.entries ?? null),
    appliedIndex: own?.appliedIndex ?? null,
    memtableFill: storage === undefined ? null : storage.memtableBytes / Math.max(1, storage.memtableBytesMax),
    bytes: storage === undefined ? null : storage.memtableBytes + storage.tableBytes + storage.valueFileBytes,
    debtBytes: storage?.debtBytes ?? null,
    tablesPerLevel: own?.levels.map(({ tables }) => tables) ?? [],
  };
}

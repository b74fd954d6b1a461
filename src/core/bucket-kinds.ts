/**
 * The kinds of bucket, and the table of the capabilities that each kind refuses. A new feature that does not work in
 * every bucket is a row here. Any thread, and the portable client.
 */

/** The settings that decide the kind, as the catalog stores them or as replies show them. */
export interface KindSettings {
  readonly consistency?: unknown;
  readonly integrity?: unknown;
  readonly placement?: unknown;
  readonly queues?: unknown;
}

const KIND_NAMES = {
  plain: "a plain bucket",
  single: "a bucket with the placement single",
  ledger: "a ledger",
  state: "a state bucket",
  quorum: "a quorum bucket",
  queues: "a bucket for queues",
};
export type BucketKind = keyof typeof KIND_NAMES;

interface CapabilityRow {
  readonly refusedBy: readonly BucketKind[];
  /** The subject of a refusal, unless the caller names a command. */
  readonly what: string;
  /** Completes "because a ledger …". A quorum bucket and a bucket for queues each have one reason for all. */
  readonly because?: string;
  /** What a program can use in place of the capability in a quorum bucket. */
  readonly instead?: string;
}

const RAFT_BUCKET = "a bucket with the consistency raft";
const orRaft = (other: string): string => `${other}, or ${RAFT_BUCKET}`;

// biome-ignore format: a table
const CAPABILITIES = {
  computedWrites: { refusedBy: ["quorum"], what: "a write that depends on the old value",
    instead: orRaft("GET, SET and DEL if a concurrent write may be lost") },
  transactions: { refusedBy: ["quorum"], what: "a transaction", instead: orRaft("single commands or a pipeline") },
  scripts: { refusedBy: ["quorum"], what: "a script", instead: orRaft("single commands") },
  past: { refusedBy: ["quorum"], what: "a snapshot or history", instead: orRaft("GET and scans of the present") },
  watches: { refusedBy: ["quorum"], what: "a watch of changes", instead: orRaft("scans") },
  notifications: { refusedBy: ["quorum"], what: "a keyspace notification", instead: orRaft("PUBLISH after each write") },
  tracking: { refusedBy: ["quorum"], what: "CLIENT TRACKING", instead: orRaft("a connection without a cache") },
  indexes: { refusedBy: ["quorum", "queues"], what: "an index, a query or a vector search" },
  schemas: { refusedBy: ["quorum", "queues"], what: "a schema" },
  orderedSettings: { refusedBy: ["quorum"], what: "the setting" },
  syncReads: { refusedBy: ["quorum"], what: "getSync or scanSync", instead: "get and scan" },
  collections: { refusedBy: ["quorum", "ledger", "state"], what: "a collection", because: "holds only strings",
    instead: orRaft("strings only") },
  caching: { refusedBy: ["quorum", "ledger", "queues"], what: "eviction or a default expiry", because: "keeps its records" },
  spreading: { refusedBy: ["queues"], what: "spreading over shards" },
  removals: { refusedBy: ["ledger"], what: "a removal", because: "keeps its records" },
  proofs: { refusedBy: ["plain", "single", "quorum", "queues"], what: "a root, a proof or a ledger (ROOT, PROVE, LEDGER)",
    because: "keeps no hashes for proofs: it was not created with INTEGRITY ledger or state",
    instead: "a bucket with the setting integrity" },
} satisfies Record<string, CapabilityRow>;
export type Capability = keyof typeof CAPABILITIES;

export function isQuorum(settings: KindSettings | undefined): boolean {
  return settings?.consistency === "quorum";
}

export function isLedger(settings: KindSettings | undefined): boolean {
  return settings?.integrity === "ledger";
}

export function isState(settings: KindSettings | undefined): boolean {
  return settings?.integrity === "state";
}

export function isForQueues(settings: KindSettings): boolean {
  return settings.queues === "on";
}

export function kindOf(settings: KindSettings): BucketKind {
  if (isQuorum(settings)) return "quorum";
  if (isLedger(settings)) return "ledger";
  if (isState(settings)) return "state";
  if (isForQueues(settings)) return "queues";
  return settings.placement === "single" ? "single" : "plain";
}

/** The kind of a bucket, as messages name it. */
export function kindName(settings: KindSettings): string {
  return KIND_NAMES[kindOf(settings)];
}

export function supports(settings: KindSettings, capability: Capability): boolean {
  const row: CapabilityRow = CAPABILITIES[capability];
  return !row.refusedBy.includes(kindOf(settings));
}

/** The message with which a bucket refuses the capability; null if it supports it. */
export function kindRefusal(settings: KindSettings, capability: Capability, what?: string): string | null {
  return supports(settings, capability) ? null : whyRefused(kindOf(settings), capability, what);
}

/** The same message, for code that serves only one kind. */
export function whyRefused(kind: BucketKind, capability: Capability, what?: string): string {
  const row: CapabilityRow = CAPABILITIES[capability];
  const subject = what ?? row.what;
  const because = kind === "queues" ? "holds only the keys of jobs, in one shard and until they are done" : row.because;
  if (kind !== "quorum") return `${subject} is refused, because ${KIND_NAMES[kind]} ${because}`;
  return `${subject} needs one order of writes, which a quorum bucket does not have; use ${row.instead ?? RAFT_BUCKET}`;
}

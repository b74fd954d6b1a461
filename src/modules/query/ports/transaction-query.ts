/**
 * A query of an interactive transaction. It reads the transaction's moment, under its own writes, and reports what it
 * has covered (cluster/interactive/query-spans.ts). Main thread only.
 */
import type { BucketRef } from "../../../cluster/api/request.ts";
import type { Covered, InteractiveTransaction, QueryView } from "../../../cluster/interactive/interactive.ts";
import type { PageEntry } from "../../../core/bytes/page-buffer.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { UNCHARGED } from "../../../core/memory-pool.ts";
import { awaited, type Waiting } from "../../../core/waiting.ts";
import { covers, type IndexDefinition } from "../../../indexing/definition.ts";
import { type Entry, entriesOf, type IndexPart, partsOf, WIDE } from "../../../indexing/entry-format.ts";
import { isUnready } from "../../../indexing/index-reads.ts";
import { documentOf } from "../../../indexing/json-document.ts";
import type { QueryAnswer, QueryStep, Scope } from "../../../indexing/query-types.ts";
import { rangeOfPrefix } from "../../../indexing/rows.ts";
import type { PendingVersion } from "../../../keys/transaction-context.ts";
import { orThrow, type Result } from "../../../record/result.ts";
import { NodeIndexes } from "../node.ts";
import type { Query } from "../language/query.ts";
import type { Plan } from "../plan/sources.ts";
import { keptAnswer, queryStep } from "../run/query-step.ts";
import { rangesOf } from "../run/scan-run.ts";
import { WrittenRows } from "../run/written-rows.ts";
import type { Requester, Within } from "./shard-reads.ts";

/** The written keys that a query tells the shards with each step. */
const HIDDEN_BYTES_MAX = 1024 * 1024;
/** The memory of a kept entry besides its key, and that of their list. */
const ENTRY_BYTES = 192;

/** The entries of a transaction's write by the head of their part, for its later queries. */
const OWN_ENTRIES = new WeakMap<PendingVersion, Map<string, readonly Entry[]>>();

/** Runs `ask` as the next call of the transaction. An error ends the attempt. */
export function* inTransaction<Reply>(
  transaction: InteractiveTransaction | undefined,
  requester: Requester,
  ask: (requester: Requester) => Waiting<Reply>,
): Waiting<Reply> {
  if (transaction === undefined) throw new EnvelopeError("ABORTED", "the transaction is not open; nothing was done");
  let reply: Reply | undefined;
  function* query(view: QueryView): Waiting<readonly Covered[]> {
    const within = new TransactionQuery(requester.actor.coordinator.partOf(NodeIndexes), view);
    reply = yield* ask({ ...requester, within });
    return within.covered;
  }
  orThrow(yield* awaited<Result>((done) => transaction.query(requester.bucket, query, done)));
  return reply!;
}

class TransactionQuery implements Within {
  readonly covered: Covered[] = [];
  readonly #indexes: NodeIndexes;
  readonly #view: QueryView;
  /** The written and the removed keys that the query may find. All its plans have the same prefixes. */
  #keys: readonly string[] | null = null;
  #past: QueryStep["past"];
  /** By the head of their part. */
  readonly #rows = new Map<string, WrittenRows>();

  constructor(indexes: NodeIndexes, view: QueryView) {
    this.#indexes = indexes;
    this.#view = view;
  }

  pastOf({ scope, order }: Query): QueryStep["past"] {
    // A field of a hash expires without a new version, so no condition would notice that.
    if (scope.hashFields !== null) throw invalidArgument("a transaction has no queries on hashes");
    // A rank depends on the number of documents with each term, so any write of one would be a conflict.
    if (order.isRanked) throw invalidArgument("a transaction has no order by $relevance; search before it begins");
    this.#past ??= { moment: this.#view.moment, hidden: this.#writtenKeys(scope) };
    return this.#past;
  }

  ownStep({ index }: Plan, step: Omit<QueryStep, "visitsMax">): QueryAnswer {
    const { head } = step.scan;
    const rows = this.#rows.getOrInsertComputed(head, () => {
      const keys = this.#writtenKeys(step.scope);
      // One turn makes all these entries, so a long text stays wide, as it is in an index that does not rank.
      const part = index && partsOf(unranked(index)).find((one) => one.head === head);
      const walked = part ? { head, entries: keys.flatMap((key) => this.#entriesOf(part, key)) } : { keys };
      return new WrittenRows(walked, this.#read);
    });
    // With hidden keys, no entry stands for its document. These entries lack its expiry.
    const past = this.#past;
    return keptAnswer(queryStep(rows, { ...step, visitsMax: this.#indexes.visitsMax, past }, index));
  }

  cover({ scope }: Query, { scan, after, before, lacking }: Parameters<Within["cover"]>[1]): void {
    const { bucket, bucketId, account } = this.#view;
    const { head } = scan;
    const asides = scan.kind === "keys" ? [] : [rangeOfPrefix(head + WIDE), ...scan.mistyped.map(({ range }) => range)];
    const read = spanReader(this.#indexes, bucket, account);
    this.covered.push({
      bucket,
      bucketId,
      head,
      prefixes: scope.prefixes,
      ranges: rangesOf(scan, scope, after, before),
      asides,
      lacking,
      read,
    });
  }

  readonly #read = (key: Uint8Array): PageEntry | null => {
    const found = this.#view.own.entryOf(this.#view.bucket.name, key, false);
    return found && { key, value: found.value, expiryMs: this.#indexes.clusterExpiry(found.expiryMs) };
  };

  #entriesOf(part: IndexPart, key: string): readonly Entry[] {
    const { bucket, own, mayKeep } = this.#view;
    const version = own.changesIn(bucket.name).get(key)!;
    const known = OWN_ENTRIES.get(version)?.get(part.head);
    if (known !== undefined) return known;
    const found = this.#read(version.key);
    const entries = entriesOf(part, { key, document: found && documentOf(found.value) });
    if (mayKeep(entries.reduce((sum, entry) => sum + ENTRY_BYTES + entry.key.length, ENTRY_BYTES)))
      OWN_ENTRIES.getOrInsertComputed(version, () => new Map()).set(part.head, entries);
    return entries;
  }

  /** Throws TOO_LARGE. */
  #writtenKeys({ prefixes }: Scope): readonly string[] {
    if (this.#keys !== null) return this.#keys;
    const { bucket, own } = this.#view;
    const keys = [...own.changesIn(bucket.name).keys()].filter((key) => covers(prefixes, key));
    if (keys.reduce((sum, key) => sum + key.length, 0) > HIDDEN_BYTES_MAX) {
      const limit = `a query follows writes of its transaction to at most ${HIDDEN_BYTES_MAX} bytes of keys in its bucket`;
      throw new EnvelopeError("TOO_LARGE", limit);
    }
    this.#keys = keys;
    return keys;
  }
}

function unranked({ isRanked: _, ...index }: IndexDefinition): IndexDefinition {
  return index;
}

function spanReader(indexes: NodeIndexes, bucket: BucketRef, account: QueryView["account"]): Covered["read"] {
  return function* (shard, given, lockedAtMs) {
    // An embedded database runs its turns without the event loop, which a long walk must not keep waiting.
    if (given.from !== null) yield (resume) => indexes.soon(resume);
    const step = { ...given, visitsMax: indexes.visitsMax };
    // A commit that holds locks must not wait for memory, and its answer has at most one key.
    const charged = given.wanted === "members" ? account : UNCHARGED;
    const answer = yield* indexes.read(bucket, shard, { kind: "span", step, lockedAtMs }, charged);
    // The transaction counts the keys as its own memory.
    account.keep(-account.keptBytes);
    return isUnready(answer) ? null : answer;
  };
}

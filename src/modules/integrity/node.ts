/**
 * Heads and proofs of a node. The node that a client asks reads the hashes at the shard's leader, and collects the
 * signatures of the voters. Requests that have read the same head share its signatures. If too few voters sign, for
 * example while they rebuild a state, the request starts again until its time is over. Main thread only.
 */
import type { IntegrityAnswer, IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { nodeId } from "../../core/ids.ts";
import { firstStampAt, type Stamp, stampNumber } from "../../core/stamp.ts";
import { awaited, catching, type Waiting } from "../../core/waiting.ts";
import { checkpointText, originOf, originsOf, stateText } from "../../proofs/note-format.ts";
import type { Head, Proof, Trust } from "../../proofs/proof.ts";
import { type Done, type ErrorResult, errorResult, isError, orThrow } from "../../record/result.ts";
import type { KeyList } from "../../record/system/key-list-format.ts";
import { awaitedValue, type BucketRef } from "../../cluster/api/request.ts";
import type { Dispatcher } from "../../cluster/routing/dispatcher.ts";
import { HeadTimes } from "./node/head-times.ts";
import { readAtLeader, shardWithIntegrity } from "../../cluster/compare/integrity-reads.ts";
import { KeyLists, trustOf } from "./node/key-lists.ts";
import { type HeadAsk, ownHeadText } from "./node/own-heads.ts";
import { type Judge, Signatures } from "./node/signatures.ts";
import { StateProofs, type UnsignedProof } from "./node/state-proofs.ts";
import { isLedger } from "../../core/bucket-kinds.ts";
import type { ModuleHost, NodeModule, NodePart, Signing } from "../../cluster/node-module.ts";
import { LedgerWaits } from "./node/ledger-waits.ts";
import { StateRoom } from "./node/state-room.ts";
import type { ShardGroup } from "../../cluster/group/shard-group.ts";

const REQUESTS_MAX = 16_384;
/** The limits of what waits for signatures: different heads, and the values of their proofs. */
const SIGNINGS_MAX = 512;
const VALUE_BYTES_MAX = 64 * 1024 * 1024;
const KEPT_NOTES_MAX = 64;
const RETRY_MS = 50;

const TOO_MANY = new EnvelopeError("OVERLOADED", "too many requests wait for signatures; it is safe to retry");
const REPLACED = new EnvelopeError(
  "UNAVAILABLE",
  "the bucket was emptied or created anew meanwhile; it is safe to retry",
);
const NO_LIST = errorResult("UNAVAILABLE", "it cannot read the list of keys");

/** A head or proof that lacks its signatures. `fields` are those of its kind. */
interface Unsigned {
  readonly ask: HeadAsk;
  /** `date` replaces the stamp of a state. */
  text(origin: string, date?: Stamp): string;
  readonly valueBytes: number;
  fields(): object;
}

const base64 = (bytes: Uint8Array): string => bytes.toBase64();

/** The client's part in a head. */
export interface Challenge {
  /** For a state: 16 bytes that the head must contain, which shows that it is new. */
  readonly nonce: Uint8Array | null;
  /** For a ledger: the size of a head that the client has, or 0. The new head proves that it extends that one. */
  readonly since: number;
}

export const INTEGRITY: NodeModule = { start: (host) => new NodeIntegrity(host) };

/** The caller checks rights. */
export class NodeIntegrity implements NodePart, Signing {
  readonly signing = this;
  readonly ledgerWaits: LedgerWaits;
  readonly keyLists: KeyLists;
  readonly #node: ModuleHost["node"];
  readonly #dispatcher: Dispatcher;
  readonly #signatures: Signatures;
  readonly #times: HeadTimes;
  readonly #states: StateProofs;
  /** By the number of the list of keys and the text: the requests that wait for a note, and the latest notes. */
  readonly #signings = new Map<string, Done<string>[]>();
  readonly #notes = new Map<string, string>();
  #requestCount = 0;
  #valueBytes = 0;

  constructor({ node, dispatcher }: ModuleHost) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    this.#times = new HeadTimes(node);
    this.#signatures = new Signatures(node, (ask) => this.#judge(ask));
    this.keyLists = new KeyLists(node, dispatcher, this.#signatures);
    this.#states = new StateProofs(dispatcher, node.environment.clock, node.settings);
    this.ledgerWaits = new LedgerWaits(node, dispatcher);
  }

  gate(group: ShardGroup): StateRoom {
    return new StateRoom(group, this.#node);
  }

  *trust(): Waiting<Trust> {
    return trustOf(yield* this.keyLists.renewed());
  }

  *clusters(): Waiting<readonly string[]> {
    const list = yield* this.keyLists.forHead(false);
    return [list.cluster, ...list.earlierClusters];
  }

  /** The origins of a bucket's heads: the present one, then those that a restored ledger had before. */
  *origins(bucket: BucketRef): Waiting<readonly string[]> {
    yield* shardWithIntegrity(this.#dispatcher, bucket);
    return originsOf(yield* this.clusters(), bucket.name, bucket.seed, bucket.earlierOrigins);
  }

  /** The signed head, which includes every acknowledged write. */
  head(bucket: BucketRef, challenge: Challenge): Waiting<Head> {
    return this.#request(bucket, null, challenge);
  }

  /** The caller must not change `key` afterwards. A key that a ledger lacks is NO_KEY. */
  prove(bucket: BucketRef, key: Uint8Array, challenge: Challenge): Waiting<Proof> {
    return this.#request(bucket, key, challenge);
  }

  /** A linearizable read without signatures, such as the records and blocks of a ledger. */
  read<Query extends IntegrityQuery>(bucket: BucketRef, query: Query): Waiting<IntegrityAnswer<Query>> {
    return readAtLeader(this.#dispatcher, bucket, query);
  }

  *#judge(ask: Parameters<Judge>[0]): ReturnType<Judge> {
    if (ask.kind === "keyList") return yield* this.keyLists.judge(ask);
    const cluster = yield* this.keyLists.cluster();
    return cluster === null ? NO_LIST : yield* ownHeadText(this.#node, this.#dispatcher, this.#times, cluster, ask);
  }

  *#request<Document>(bucket: BucketRef, key: Uint8Array | null, challenge: Challenge): Waiting<Document> {
    if (this.#requestCount >= REQUESTS_MAX) throw TOO_MANY;
    this.#requestCount += 1;
    try {
      return (yield* this.#document(bucket, key, challenge)) as Document;
    } finally {
      this.#requestCount -= 1;
    }
  }

  *#document(bucket: BucketRef, key: Uint8Array | null, challenge: Challenge): Waiting<object> {
    const { clock } = this.#node.environment;
    const deadlineMs = clock.monotonicMs() + this.#node.settings.requestTimeoutMs;
    for (let isRetry = false; ; isRetry = true) {
      yield* shardWithIntegrity(this.#dispatcher, bucket);
      const list = yield* this.keyLists.forHead(isRetry);
      const { id } = bucket;
      const unsigned = yield* catching(
        isLedger(bucket.settings) ? this.#ledger(bucket, key, challenge) : this.#state(bucket, key, challenge),
      );
      const hasFailed = unsigned instanceof EnvelopeError;
      if (hasFailed && bucket.id === id) throw unsigned;
      const note = hasFailed || bucket.id !== id ? REPLACED : yield* catching(this.#sign(bucket, unsigned, list));
      if (note instanceof EnvelopeError) {
        if (note === TOO_MANY || clock.monotonicMs() >= deadlineMs) throw note;
        yield (resume) => void clock.after(RETRY_MS, resume);
      } else if (!hasFailed) {
        const head = { version: 1, integrity: unsigned.ask.kind, bucket: bucket.name, note };
        return { ...head, keyLists: list.signedLists, ...unsigned.fields() };
      }
    }
  }

  *#ledger(bucket: BucketRef, key: Uint8Array | null, { since }: Challenge): Waiting<Unsigned> {
    const query = { kind: "ledgerProof", key, since } as const;
    const found = yield* catching(this.read(bucket, query), "INVALID_ARGUMENT");
    // The ledger may be shorter than the client has seen it. The signed head lets the client find that out for itself.
    if (found instanceof EnvelopeError && since > 0) return yield* this.#ledger(bucket, key, { nonce: null, since: 0 });
    if (found instanceof EnvelopeError) throw found;
    const { size, root, index, record, path, consistency } = found;
    return {
      ask: { kind: "ledger", bucket: bucket.name, bucketId: bucket.id, index, size },
      text: (origin) => checkpointText(origin, size, root),
      valueBytes: record?.value?.length ?? 0,
      fields: () => ({
        ...(since > 0 && { consistency: { from: since, path: consistency.map(base64) } }),
        ...(record && { key: base64(record.key), value: base64(record.value!) }),
        ...(record && { number: record.number, timeMs: record.timeMs, path: path.map(base64) }),
      }),
    };
  }

  *#state(bucket: BucketRef, key: Uint8Array | null, { nonce }: Challenge): Waiting<Unsigned> {
    const found = yield* awaitedValue<UnsignedProof>((done) => this.#states.ask(bucket, key, nonce, done));
    const { bucketId, index, stamp, root, noncesHash, nonces } = found.head;
    const { value = null, expiryMs, path = [], neighbour } = found.entry ?? {};
    return {
      ask: { kind: "state", bucket: bucket.name, bucketId, index, stamp },
      text: (origin, date = stamp) => stateText(origin, stampNumber(date), root, noncesHash),
      valueBytes: value?.length ?? 0,
      fields: () => ({
        nonces: nonces.map(base64),
        ...(key && { key: base64(key), value: value && base64(value), expiryMs }),
        ...(key && { path: path.map((sibling) => sibling && base64(sibling)) }),
        ...(neighbour && { neighbour: { keyHash: base64(neighbour.keyHash), valueHash: base64(neighbour.valueHash) } }),
      }),
    };
  }

  *#sign(bucket: BucketRef, unsigned: Unsigned, list: KeyList): Waiting<string> {
    const { ask } = unsigned;
    if (ask.kind !== "state") return yield* this.#note(bucket, unsigned, list);
    const timeMs = this.#times.dateOf(ask.stamp);
    const isAlone = this.#node.health.configurationOf(bucket.shard!).voters.length === 1;
    if (timeMs === null || isAlone) return yield* this.#note(bucket, unsigned, list);
    const text = (origin: string): string => unsigned.text(origin, firstStampAt(timeMs));
    const dated = yield* catching(
      this.#note(bucket, { ...unsigned, ask: { ...ask, kind: "datedState", timeMs }, text }, list),
    );
    if (typeof dated === "string") return dated;
    if (bucket.id !== ask.bucketId) throw dated;
    // The clock of this node may be the only one that is behind the stamp.
    return yield* this.#note(bucket, unsigned, list);
  }

  *#note(bucket: BucketRef, unsigned: Unsigned, list: KeyList): Waiting<string> {
    const text = unsigned.text(originOf(list.cluster, bucket.name, bucket.seed));
    const name = `${list.number} ${text}`;
    const kept = this.#notes.get(name);
    if (kept !== undefined) return kept;
    if (this.#valueBytes > VALUE_BYTES_MAX || this.#signings.size >= SIGNINGS_MAX) throw TOO_MANY;
    this.#valueBytes += unsigned.valueBytes;
    const note = yield* awaited<string | ErrorResult>((done) => {
      const waiting = this.#signings.getOrInsert(name, []);
      if (waiting.push(done) > 1) return;
      const { voters } = this.#node.health.configurationOf(bucket.shard!);
      const signers = list.signers.filter(({ id }) => voters.includes(nodeId(id)));
      this.#signatures.collect({ ask: unsigned.ask, text, signers, needed: list.threshold }, (signed) => {
        this.#signings.delete(name);
        if (!isError(signed)) this.#notes.set(name, signed);
        if (this.#notes.size > KEPT_NOTES_MAX) this.#notes.delete(this.#notes.keys().next().value!);
        for (const resume of waiting) resume(signed);
      });
    });
    this.#valueBytes -= unsigned.valueBytes;
    return orThrow(note);
  }
}

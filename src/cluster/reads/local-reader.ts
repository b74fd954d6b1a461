/**
 * The reading half of a group. Reads are executed from memory if it has the answer, otherwise by the shard. Answers
 * leave when the leader is confirmed (pending-reads.ts), or at once if a follower has learned the read index. Reads of
 * single keys are gathered and looked up together by `executeGathered`, before later writes can be applied. Main thread
 * only.
 *
 * A client's read of a key that no unapplied entry changes does not wait for the shard to apply (log-end.ts).
 *
 * No result is copied without room in the read's account. A read for which memory has a longer result goes to the
 * shard, which defers it (deferred-reads.ts).
 *
 * A lease read needs no round while the leader's lease holds. The lease must hold before the read and, by a new look at
 * the clock, after it, because the process may be stopped for long in between. Otherwise the read needs a round, or the
 * proof of a later read. There are no leases if the clock stands still while the machine is suspended, because another
 * leader may have been elected meanwhile.
 */

import { TAIL_BYTES_MIN, type ValuesResult, WantedKey } from "../../bridge/gets-format.ts";
import { GETS_MAX } from "../../engine/memtable/memtable-set.ts";
import type { MemtableReader } from "../../engine/memtable/memtable-reader.ts";
import type { ReadRequest, ShardReply } from "../../bridge/shard-protocol.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { logIndex, NO_NODE, type NodeId } from "../../core/ids.ts";
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import type { Clock } from "../../env/clock.ts";
import { answerQuery } from "../../keys/query.ts";
import type { Raft } from "../../raft/raft.ts";
import { isCall } from "../../record/collections/call-format.ts";
import { NIL, type Result, stampedResult, ValueInPlace } from "../../record/result.ts";
import { resultBytes } from "../../record/result-bytes.ts";
import { isCollection, VersionKind } from "../../record/version.ts";
import type { Proof, Waiter } from "../api/request.ts";
import type { CommitDelay } from "../link/commit-delay.ts";
import { type GateAfterLease, LEADER_LOST, PendingReads, type ReadGate, SHORT_VALUE_BYTES } from "./pending-reads.ts";
import type { Proposer } from "../writes/proposer.ts";
import { DeferredReads } from "./deferred-reads.ts";
import { GatheredRead, type KeyRead, NO_WAITER, ReadBatch, type ReplicaReadOptions } from "./read-batch.ts";
import { HeadReads, versionOfRow } from "./head-reads.ts";
import { ReadOrder } from "./read-order.ts";
import { pageBytesOf, type ChargedRead, Reservation } from "./reservation.ts";
import { RowCache } from "./row-cache.ts";
import { ShardGets } from "./shard-gets.ts";
import type { LogEnd } from "./log-end.ts";
import type { ShardPort } from "../link/shard-port.ts";

type Asked = ChargedRead &
  Pick<GatheredRead, "minIndex" | "source" | "waiter" | "tag" | "limitMs"> &
  Pick<ReplicaReadOptions, "isOfLeader">;
type ReadersProposer = Pick<Proposer, "awaitedIndex" | "readingMs" | "extensions">;
type ReadersCommits = Pick<CommitDelay, "sentIndex" | "expect" | "expectOnFollowers">;

/** Reads that memory could not answer, and their common options. */
interface Misses {
  readonly gets: ShardGets;
  readonly requestId: number;
  readonly minIndex: number;
  readonly limitMs: number;
  readonly nowMs: number;
  readonly gate: ReadGate | null;
  readonly onLease: boolean;
  readonly isOfLeader: boolean;
}

/** Fewer gathered reads go to the shard one by one, which costs less. */
const GETS_MIN = 3;
const KEPT_KEY_BYTES = 16 * 1024;

interface ReaderParts {
  readonly raft: Raft;
  readonly port: ShardPort;
  readonly clock: Clock;
  readonly proposer: ReadersProposer;
  readonly logEnd: LogEnd;
  readonly commits: ReadersCommits;
  readonly wake: () => void;
}

export class LocalReader {
  readonly #raft: Raft;
  readonly #port: ShardPort;
  readonly #clock: Clock;
  readonly #proposer: ReadersProposer;
  readonly #commits: ReadersCommits;
  readonly #reads = new PendingReads();
  readonly #order = new ReadOrder(this.#reads);
  readonly #deferred: DeferredReads;
  readonly #rows: RowCache;
  readonly #heads: HeadReads;
  readonly #logEnd: LogEnd;
  /** Statistics: reads of single keys answered from memory, and by the shard. */
  memoryCount = 0;
  shardCount = 0;
  #gate: ReadGate | null = null;
  /** The commit index when this node last led. */
  #committedIndex = 0;
  #gathered = new ReadBatch();
  readonly #emptyBatches: ReadBatch[] = [];
  #misses: Misses | null = null;
  /** The shard's last value was long. Then even a single read is sent as `gets`, whose answer needs no copy. */
  #expectsLong = false;
  readonly #missedKeys = new ByteWriter();
  readonly #gateAfterLease: GateAfterLease = (begun) => (this.#leaseHolds() ? null : (begun ?? this.#roundGate()));

  constructor({ raft, port, clock, proposer, logEnd, commits, wake }: ReaderParts) {
    this.#deferred = new DeferredReads(this.#reads, port.link, clock, wake);
    this.#raft = raft;
    this.#port = port;
    this.#rows = new RowCache(port, port.rowCacheBytes ?? 0);
    this.#heads = new HeadReads(port, this.#rows, (page, hash) => this.#fetchRow(page, hash));
    this.#clock = clock;
    this.#proposer = proposer;
    this.#commits = commits;
    this.#logEnd = logEnd;
  }

  get rowCacheBytes(): number {
    return this.#rows.byteCount;
  }

  get pendingCount(): number {
    return this.#reads.count + this.#deferred.count;
  }

  /** Later reads need a new round, because this turn's has been sent. */
  closeGate(): void {
    this.#gate = null;
    this.#logEnd.forgetApplied();
    if (this.#raft.role === "leader") this.#committedIndex = this.#raft.commitIndex;
  }

  /** Reads one key, at the latest in the next `executeGathered`. Returns true if the read needs no round. */
  get(key: KeyRead, options: ReplicaReadOptions, waiter: Waiter, tag: number): boolean {
    const read = this.#gathered.add(key, options, waiter, tag);
    if (read.proof !== "index") {
      read.minIndex = this.#minIndex(read.minIndex);
      // Nothing newer than this index can have been acknowledged when the read arrived.
      if (this.#raft.isConfirmedBy(read.requester)) read.proof = "index";
    }
    if (this.#gathered.isFull) return this.executeGathered();
    return read.proof === "index" || this.#isOnLease(read.proof);
  }

  /** Executes all gathered reads. False if some wait for the shard or for confirmation. */
  executeGathered(): boolean {
    let resolved = true;
    while (this.#gathered.count > 0) {
      const batch = this.#gathered;
      // A client that gets its answer may read again at once.
      this.#gathered = this.#emptyBatches.pop() ?? new ReadBatch();
      const { count, reads, hashes } = batch;
      this.#proposer.extensions.forgetApplied();
      if (count > 1) this.#port.memtables.warm(hashes, count, this.#rows);
      for (let i = 0; i < count; i++) if (!this.#evaluate(reads[i]!, hashes[i]!, count >= GETS_MIN)) resolved = false;
      this.#sendMisses();
      batch.clear();
      this.#emptyBatches.push(batch);
    }
    return resolved;
  }

  /** Executes any other kind of read. The request owns its bytes. */
  read(request: ReadRequest, options: ReplicaReadOptions, waiter: Waiter, tag: number): void {
    const { minIndex, requester, proof, account, source = 0, sequence = 0 } = options;
    const onLease = this.#isOnLease(proof);
    const gate = onLease ? null : this.#gateFor(proof, requester);
    const { extensions } = this.#proposer;
    extensions.forgetApplied();
    const limitMs = extensions.limitMs(minIndex);
    const asked = { minIndex: this.#minIndex(minIndex), limitMs, source, account, sequence, waiter, tag };
    // The voters sign such hashes next, and each must have applied the same entries for that.
    if (request.type === "integrity") this.#commits.expectOnFollowers(asked.minIndex);
    this.#ask(request, asked, gate, onLease);
  }

  /**
   * Answers with the leader's read index, which is at least `minIndex`. A replica that has applied it shows every
   * acknowledged write and the pending extensions.
   */
  readIndex({ minIndex, requester }: ReplicaReadOptions, waiter: Waiter, tag: number): void {
    const proposer = this.#proposer;
    proposer.readingMs(this.#clock.wallMs());
    const index = Math.max(this.#minIndex(minIndex), proposer.awaitedIndex(proposer.extensions.lastIndex));
    if (requester !== this.#raft.id) this.#commits.expectOnFollowers(index);
    const result: Result = { kind: "integer", value: BigInt(index) };
    const gate = this.#gateFor("round", requester);
    if (gate === null) waiter.resolve(tag, result);
    else this.#reads.evaluated(waiter, tag, gate, result);
  }

  /** The shard's answer to a read. */
  replied(reply: Extract<ShardReply, { type: "readResult" | "values" | "readDeferred" }>): void {
    const { requestId } = reply;
    if (reply.type === "readResult") this.#answered(requestId, reply.result, true);
    else if (reply.type === "values")
      this.#answered(requestId, { kind: "bytes", bytes: reply.bytes, tail: reply.tail }, reply.isLast);
    else this.#deferred.add(reply, this.#reads.defer(requestId, reply.place, this.#gateAfterLease));
  }

  #answered(requestId: number, result: Result | ValuesResult, isLast: boolean): void {
    if (result.kind === "version") this.#expectsLong = result.value.length >= TAIL_BYTES_MIN;
    else if ("tail" in result) this.#expectsLong = result.tail?.length !== 0;
    this.#reads.answered(requestId, result, this.#gateAfterLease, isLast);
  }

  confirmed(context: number): void {
    this.#reads.confirmed(context);
  }

  failed(context: number): void {
    this.#reads.failed(context);
  }

  /** This node does not lead any more: reads of committed state are still answered by the shard, the others fail. */
  leaderLost(requestTimeoutMs: number): void {
    this.#reads.leaderLost(this.#committedIndex);
    this.#deferred.leaderLost(requestTimeoutMs);
  }

  /** The shard has failed, or has other data now. */
  failAll(): void {
    this.expire(Number.POSITIVE_INFINITY, 0, 0);
    this.#deferred.failAll(LEADER_LOST);
  }

  /**
   * Fails reads that arrived at or before `askedMs`, and those that wait for a write with an unknown outcome. Gathered
   * reads are executed first, with the present state.
   */
  expire(askedMs: number, nowMs: number, appliedIndex: number): void {
    this.executeGathered();
    // The open gate may be among the failed ones, so no later read may join it.
    this.closeGate();
    this.#reads.expire(askedMs, nowMs, appliedIndex);
    const { commitIndex } = this.#raft;
    this.#reads.writesGivenUp((index) => index > commitIndex && this.#proposer.awaitedIndex(index) === 0);
  }

  #evaluate(read: GatheredRead, hash: number, isOneOfMany: boolean): boolean {
    const { bucket, key, metadataOnly, query, proof } = read;
    const isProven = proof === "index";
    const onLease = !isProven && this.#isOnLease(proof);
    let gate = isProven || onLease ? null : this.#roundGate();
    const { state, memtables } = this.#port;
    const isApplied = state.readable(this.#order.indexFor(read.source, read.minIndex));
    const passes = !isApplied && this.#passesUnapplied(read, hash);
    if (isApplied || (passes && state.showsUnchangedKeys)) {
      const found = memtables.find(bucket, key.bytes, key.start, key.end, hash);
      const row = found !== null || read.isStamped ? null : this.#rows.find(read, hash);
      const expiryMs = found?.expiryMs ?? row?.expiryMs ?? 0;
      const hasExpired = expiryMs !== 0 && expiryMs <= this.#proposer.readingMs(this.#clock.wallMs());
      // A key that expired after the read's limit is left to the shard, which knows the last applied stamp.
      const isClear = !hasExpired || expiryMs <= this.#limitMs(read, hash);
      if (isClear && (found !== null || row !== null || state.missIsFinal)) {
        const ofCollection = hasExpired ? undefined : this.#readCollection(read, found, row);
        if (ofCollection !== null && (hasExpired || this.#reserves(read, ofCollection, found, row))) {
          this.memoryCount += 1;
          if (onLease) gate = this.#gateAfterLease();
          if (onLease && gate === null) this.#reads.leaseHeld();
          if (ofCollection !== undefined) this.#deliver(read, ofCollection, gate);
          else if (row === null || hasExpired) this.#answer(read, hasExpired ? null : found, gate);
          else this.#answerRow(read, row, gate);
          return gate === null;
        }
      } else if (isClear && isCall(query)) this.#fetchRow(read, hash);
    }
    this.shardCount += 1;
    read.limitMs = this.#limitMs(read, hash);
    if (passes) read.minIndex = 0;
    if (!isCall(query)) read.waiter = this.#rows.missed(read, hash, read.waiter);
    if (((isOneOfMany || this.#expectsLong) && query === undefined) || read.isStamped)
      this.#addMiss(read, hash, gate, onLease);
    else
      this.#ask(
        { type: "get", bucket, key: key.bytes.slice(key.start, key.end), metadataOnly, query },
        read,
        gate,
        onLease,
      );
    return false;
  }

  /**
   * Whether every state from the applied one to the end of the log gives the read the same answer. Only the reads of
   * connections are known to have passed the lock gate, and a command on collections may read further keys. A read must
   * not pass an uncommitted write of its connection, because a failover could then not repeat that write.
   */
  #passesUnapplied({ bucket, source, isStamped, query, minIndex }: GatheredRead, hash: number): boolean {
    if (source === 0 || isStamped || isCall(query)) return false;
    const raft = this.#raft;
    return raft.role === "leader" && minIndex <= raft.commitIndex && this.#logEnd.mayBePassed(bucket, hash);
  }

  /** Whether the account has room for the result of a read from memory. */
  #reserves(
    read: GatheredRead,
    result: Result | undefined,
    found: MemtableReader | null,
    row: ValueInPlace | null,
  ): boolean {
    const valueBytes = found === null ? (row?.valueBytes ?? 0) : found.valueEnd - found.valueStart;
    const byteCount = result !== undefined ? resultBytes(result) : read.metadataOnly ? 0 : valueBytes;
    if (byteCount <= read.account.freeBytes) return true;
    if (!read.account.take(byteCount)) return false;
    read.waiter = new Reservation(read, byteCount, read.waiter);
    return true;
  }

  /** Undefined if the key is no collection, and null if the shard has to answer. */
  #readCollection(read: KeyRead, found: MemtableReader | null, row: ValueInPlace | null): Result | null | undefined {
    const kind = found?.kind ?? (row === null ? VersionKind.tombstone : this.#rows.foundKind);
    if (!isCollection(kind)) return undefined;
    return this.#heads.read(found ?? versionOfRow(row!, kind), read, this.#proposer.readingMs(this.#clock.wallMs()));
  }

  /** The shard answers a command on a collection with a reply, so the row cache reads the head or page itself. */
  #fetchRow(missed: KeyRead, hash: number): void {
    const waiter = this.#rows.missed(missed, hash, NO_WAITER);
    if (waiter === NO_WAITER) return;
    const { bucket, key } = missed;
    const read = Object.assign(new GatheredRead(), { bucket, key, isStamped: true, limitMs: 0, waiter });
    this.#addMiss(read, hash, null, false);
  }

  #limitMs({ limitMs, minIndex }: GatheredRead, hash: number): number {
    return Math.min(limitMs, this.#proposer.extensions.keyLimitMs(hash, minIndex));
  }

  /** The time by which the shard judges expiry, unless it has applied a later stamp. */
  #shardTimeMs(limitMs: number): number {
    return Math.min(limitMs, this.#proposer.readingMs(this.#clock.wallMs()));
  }

  #addMiss(read: GatheredRead, hash: number, gate: ReadGate | null, onLease: boolean): void {
    const { minIndex, limitMs, isOfLeader } = read;
    const open = this.#misses;
    const fits =
      open?.minIndex === minIndex && open.gate === gate && open.onLease === onLease && open.limitMs === limitMs;
    if (!fits || open.isOfLeader !== isOfLeader || open.gets.count === GETS_MAX) this.#sendMisses();
    if (this.#misses === null) {
      const gets = new ShardGets();
      const requestId = this.#reads.ask(gets, 0, gate, onLease, this.#clock.monotonicMs(), minIndex);
      this.#misses = {
        gets,
        requestId,
        minIndex,
        limitMs,
        nowMs: this.#shardTimeMs(limitMs),
        gate,
        onLease,
        isOfLeader,
      };
    }
    this.#noteSent(read, this.#misses.requestId);
    const { account, waiter } = read;
    const offeredBytes = read.metadataOnly ? 0 : account.offer(0);
    this.#misses.gets.add(offeredBytes === 0 ? waiter : new Reservation(read, offeredBytes, waiter), read.tag, read);
    WantedKey.encode(hash, read, Math.max(offeredBytes, account.freeBytes), this.#missedKeys);
  }

  #sendMisses(): void {
    if (this.#misses === null) return;
    const { requestId, minIndex, nowMs } = this.#misses;
    const keys = slabCopy(this.#missedKeys.written());
    this.#misses = null;
    this.#missedKeys.reset(KEPT_KEY_BYTES);
    this.#port.link.send({ type: "gets", requestId, minIndex: logIndex(minIndex), nowMs, keys });
    // A worker searches these keys while this thread gathers the next ones.
    if (this.#port.steps === null) this.#port.link.flush();
  }

  #noteSent({ source, minIndex, isOfLeader }: Asked, requestId: number): void {
    if (isOfLeader === false) this.#reads.noteReplicaRead(requestId);
    if (!this.#port.state.hasApplied(minIndex)) this.#commits.expect(minIndex);
    const { sentIndex } = this.#commits;
    if (source !== 0 && sentIndex > minIndex) this.#order.noteSent(source, requestId, sentIndex);
  }

  #minIndex(ownWriteIndex: number): number {
    return Math.max(this.#raft.commitIndex, ownWriteIndex);
  }

  /** The round that the reads of this turn share; null if none is needed. */
  #gateFor(proof: Proof, requester: NodeId): ReadGate | null {
    return proof === "index" || this.#raft.isConfirmedBy(requester) ? null : this.#roundGate();
  }

  #isOnLease(proof: Proof): boolean {
    return proof === "lease" && this.#leaseHolds();
  }

  #leaseHolds(): boolean {
    return this.#clock.missesSuspension !== true && this.#raft.leaseIndex(this.#clock.monotonicMs()) !== null;
  }

  #roundGate(): ReadGate {
    if (this.#gate !== null) return this.#reads.join(this.#gate);
    const gate = this.#reads.openGate(this.#clock.monotonicMs());
    if (this.#raft.readIndex(gate.context) === true) this.#gate = gate;
    else this.#reads.failed(gate.context);
    return gate;
  }

  #answer(read: GatheredRead, found: MemtableReader | null, gate: ReadGate | null): void {
    const { metadataOnly, isStamped, query, requester } = read;
    let result: Result = NIL;
    const isPresent = found !== null && found.kind !== VersionKind.tombstone;
    const answer = isPresent && query !== undefined ? answerQuery(query, found) : null;
    if (answer !== null) result = answer;
    else if (isPresent) {
      const { valueBytes, valueStart, valueEnd, expiryMs } = found;
      if (!isStamped) return this.#answerRow(read, new ValueInPlace(valueBytes, valueStart, valueEnd, expiryMs), gate);
      // The answer to a peer is encoded or copied at once (forward-server.ts).
      const isLent = gate === null && requester !== NO_NODE && requester !== this.#raft.id;
      let value: Uint8Array = EMPTY_BYTES;
      if (!metadataOnly)
        value = isLent
          ? valueBytes.subarray(valueStart, valueEnd)
          : this.#reads.copyOf(valueBytes, valueStart, valueEnd, gate);
      result = stampedResult(found, value);
    }
    this.#deliver(read, result, gate);
  }

  #deliver({ waiter, tag }: GatheredRead, result: Result, gate: ReadGate | null): void {
    if (gate === null) waiter.resolve(tag, result);
    else this.#reads.evaluated(waiter, tag, gate, result);
  }

  #answerRow(read: GatheredRead, row: ValueInPlace, gate: ReadGate | null): void {
    const { metadataOnly } = read;
    const { source, start, end, valueBytes, expiryMs } = row;
    let result: Result = row;
    if (!metadataOnly && gate !== null && valueBytes <= SHORT_VALUE_BYTES) result = this.#reads.keepShort(row);
    else if (metadataOnly || gate !== null) {
      const value = metadataOnly ? EMPTY_BYTES : this.#reads.copyOf(source, start, end, gate);
      result = { kind: "version", valueBytes, expiryMs, value };
    }
    this.#deliver(read, result, gate);
  }

  #ask(read: ReadRequest, asked: Asked, gate: ReadGate | null, onLease: boolean): void {
    this.#sendMisses();
    const waiter = new Reservation(asked, asked.account.offer(pageBytesOf(read)), asked.waiter);
    const minIndex = logIndex(asked.minIndex);
    const requestId = this.#reads.ask(waiter, asked.tag, gate, onLease, this.#clock.monotonicMs(), minIndex);
    this.#noteSent(asked, requestId);
    const nowMs = this.#shardTimeMs(asked.limitMs);
    this.#port.link.send({ type: "read", requestId, minIndex, nowMs, reservationBytes: waiter.reservationBytes, read });
  }
}

/**
 * Detects a local shard that was replaced by a copy from before a purge. Such a copy has values whose tombstones the
 * other owners have forgotten, so its sweeps would bring deleted keys back.
 *
 * A node raises its *mark* when it stores a purge time, or deletes keys that it no longer owns. Once the mark is
 * durable, its peers store it too. After a start, it asks each peer for the mark that the peer knows,
 * and sends it no version until then. If the peer knows a later mark, the node stops. Main thread only.
 *
 *   key        u16 a member
 *   value      u64 its mark: a time of its wall clock that never goes back
 *   question   [the requester's id, its mark, or 0 if it only asks]
 *   answer     the requester's mark as the peer has stored it, or false if the peer's local shard is not open yet
 */
import { assert } from "../../../core/assert.ts";
import { decodeWhole, encodeWhole, nodeField, u64 } from "../../../core/bytes/message-fields.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { LOCAL_SHARD, LOCAL_DIRECTORY, type NodeId } from "../../../core/ids.ts";
import { run, type Waiting } from "../../../core/waiting.ts";
import { CommandType } from "../../../record/command-format.ts";
import { isError } from "../../../record/result.ts";
import { NODE_ID_MAX } from "../../../record/system/member-format.ts";
import { LocalBucket, type LocalShard } from "./local-shard.ts";
import { PURGE_DELAY_MS, type QuorumHost, SKEW_MS_MAX } from "./quorum-host.ts";

const MARK_TOPIC = "purge mark";
/** A copy with a younger mark is harmless, because the other owners still have all tombstones that it lacks. */
const HARMLESS_AGE_MS = PURGE_DELAY_MS / 2;
const ALL_MARKS = { bucket: LocalBucket.purgeMarks, entriesMax: NODE_ID_MAX, bytesMax: 4 * 1024 * 1024 };

export class PurgeMarks {
  readonly #node: QuorumHost;
  readonly #local: LocalShard;
  #state: "unread" | "reading" | "read" | "outdated" = "unread";
  /** The marks of all members that are durable here, and those that are still to be written. */
  readonly #stored = new Map<NodeId, number>();
  readonly #unstored = new Map<NodeId, number>();
  /** This node's mark at its start. Null if the shard is new or has lost data, so that its mark means nothing. */
  #startMark: number | null;
  /** This node's mark as each peer knows it. A peer is absent until its first answer. */
  readonly #known = new Map<NodeId, number>();
  readonly #asked = new Set<NodeId>();
  #mustRaise = false;
  #isWriting = false;
  #quarantinedCount = 0;

  /** Make it before the local shard is opened. */
  constructor(node: QuorumHost, local: LocalShard) {
    this.#node = node;
    this.#local = local;
    this.#startMark = node.identity.hasFilesIn(LOCAL_DIRECTORY) ? 0 : null;
    node.questions.serve(MARK_TOPIC, (argument) => this.#answer(argument));
  }

  raise(): void {
    this.#mustRaise = true;
  }

  /** An open question to this peer will not be answered, so the next one must not wait for it. */
  lost(peer: NodeId): void {
    this.#asked.delete(peer);
  }

  /** Whether requests and answers may go to this peer. A shard that is still opening has only refusals to send. */
  maySendTo(peer: NodeId): boolean {
    if (this.#state === "outdated") return false;
    if (this.#known.has(peer) || this.#local.isStarting) return true;
    if (this.#state === "unread") run(this.#read());
    return this.#isHarmless();
  }

  tick(): void {
    const { members, transport, identity, environment } = this.#node;
    if (this.#state === "unread" && !this.#local.isStarting) run(this.#read());
    if (this.#state !== "read") return;
    const own = this.#stored.get(identity.nodeId) ?? 0;
    const peers = members.list().flatMap(({ id }) => (transport.connected(id) ? id : []));
    for (const peer of peers) if ((this.#known.get(peer) ?? -1) < own) this.#ask(peer, own);
    // An old copy must keep its mark, so that it is detected at its next start too.
    if (this.#mustRaise && peers.length > 0 && peers.every((peer) => this.maySendTo(peer))) {
      this.#mustRaise = false;
      this.#note(identity.nodeId, Math.max(own + 1, Math.floor(environment.clock.wallMs())));
    }
    this.#rewriteAfterDamage();
    if (this.#unstored.size > 0 && !this.#isWriting) run(this.#write());
  }

  #isHarmless(): boolean {
    if (this.#startMark === null) return true;
    const ageMs = this.#node.environment.clock.wallMs() - this.#startMark;
    return ageMs > -SKEW_MS_MAX && ageMs < HARMLESS_AGE_MS;
  }

  #ask(peer: NodeId, own: number): void {
    const { questions, identity, turns } = this.#node;
    if (this.#asked.has(peer)) return;
    this.#asked.add(peer);
    const isFirst = !this.#known.has(peer);
    questions.ask(peer, MARK_TOPIC, [identity.nodeId, isFirst ? 0 : own], ({ report }) => {
      this.#asked.delete(peer);
      if (this.#state === "outdated") return;
      if (isMark(report)) {
        if (!this.#known.has(peer) && !this.#isHarmless() && report > this.#startMark!) return this.#stopNode(peer);
        this.#known.set(peer, report);
        this.#note(identity.nodeId, report);
      }
      turns.wake();
    });
  }

  #answer(argument: unknown): number | false {
    const [requester, mark] = Array.isArray(argument) ? argument : [];
    const member = this.#node.members.list().find(({ id }) => id === requester);
    if (member === undefined || !isMark(mark)) return 0;
    if (this.#state !== "read") return false;
    this.#note(member.id, mark);
    return this.#stored.get(member.id) ?? 0;
  }

  #note(member: NodeId, mark: number): void {
    if (mark > (this.#unstored.get(member) ?? this.#stored.get(member) ?? 0)) this.#unstored.set(member, mark);
  }

  /** The repair of a damaged table drops its range of keys, which may include the marks. */
  #rewriteAfterDamage(): void {
    const count = this.#local.group!.quarantinedCount;
    if (count === this.#quarantinedCount) return;
    this.#quarantinedCount = count;
    for (const [member, mark] of this.#stored) this.#unstored.getOrInsert(member, mark);
  }

  #stopNode(peer: NodeId): void {
    this.#state = "outdated";
    const message =
      `${LOCAL_DIRECTORY} is a copy from before the last purge, and would bring deleted keys of quorum buckets back: ` +
      `${this.#node.members.nameOf(peer)} knows a later state of it. If the whole data directory is an old copy, ` +
      `replace this member as after a lost disk. Otherwise move ${LOCAL_DIRECTORY} away, and start the node again`;
    this.#node.groups.failed(LOCAL_SHARD, new EnvelopeError("FOREIGN_DIRECTORY", message));
  }

  *#read(): Waiting {
    this.#state = "reading";
    const page = yield* this.#local.page(ALL_MARKS, null);
    for (const { key, value } of page.kind === "entries" ? page.entries : [])
      this.#stored.set(decodeWhole(nodeField, key)!, decodeWhole(u64, value)!);
    const isIntact = this.#startMark !== null && page.kind === "entries" && this.#local.lackingIds.size === 0;
    this.#startMark = isIntact ? (this.#stored.get(this.#node.identity.nodeId) ?? 0) : null;
    this.#mustRaise ||= !isIntact;
    this.#state = "read";
    this.tick();
    this.#node.turns.wake();
  }

  *#write(): Waiting {
    const marks = [...this.#unstored];
    this.#isWriting = true;
    const results = yield* this.#local.writeAll(
      marks.map(([member, mark]) => ({
        type: CommandType.put,
        bucket: LocalBucket.purgeMarks,
        key: encodeWhole(nodeField, member),
        value: encodeWhole(u64, mark),
      })),
    );
    this.#isWriting = false;
    if (results.some(isError)) return;
    for (const [member, mark] of marks) {
      assert(mark >= (this.#stored.get(member) ?? 0), "a mark never goes back");
      this.#stored.set(member, mark);
      if (this.#unstored.get(member) === mark) this.#unstored.delete(member);
    }
  }
}

function isMark(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

/**
 * Carries requests to replicas and their answers back. All requests of a turn to one peer share a frame, and so do the
 * answers. A request to this node is executed directly. Every request is answered once: by the replica, or with an
 * error when the connection is lost or the time is up.
 *
 * A peer gets this node's ring before any request or answer that depends on it. Main thread only.
 */
import { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import type { NodeId } from "../../../core/ids.ts";
import { errorResult, integerResult, type Result } from "../../../record/result.ts";
import { decodeResult, encodeResult } from "../../../record/result-format.ts";
import { encodeRingPart } from "../../../record/system/ring-format.ts";
import { FrameType, NO_SHARD } from "../../../wire/peer-frame-format.ts";
import type { Waiter } from "../../../cluster/api/request.ts";
import { OpenAsks } from "./open-asks.ts";
import type { QuorumHost } from "./quorum-host.ts";
import type { Replica } from "./replica.ts";
import { type Ask, readAsk, writeAsk } from "./replica-frame-format.ts";

/** A frame is sent when it has this size, so that it never delays a heartbeat for long. */
const FRAME_BYTES = 256 * 1024;

/** While so many bytes wait in the link, a version of more than LARGE_VERSION_BYTES is put off. */
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024;
const LARGE_VERSION_BYTES = 1024;
export const UNREACHABLE = errorResult("UNAVAILABLE", "it is unreachable");
export const SILENT = errorResult("UNKNOWN_OUTCOME", "it did not answer");

class Link {
  readonly asks = new ByteWriter();
  readonly answers = new ByteWriter();
  readonly open = new OpenAsks();
  /** The epoch of the last ring that the peer has got over this connection. */
  toldEpoch = 0;
  /** Since when its frames have been waiting for the comparison of purge marks; null if they are not waiting. */
  heldSinceMs: number | null = null;
  /** The peer's process that `answers` are for, and the waiter that collects them. */
  requester: (Waiter & { readonly session: number }) | null = null;
}

export class ReplicaLinks {
  /** The bytes of all requests and answers that were sent to peers. */
  sentBytes = 0;
  readonly #node: QuorumHost;
  readonly #replica: Replica;
  readonly #links = new Map<NodeId, Link>();
  readonly #reader = new ByteReader("PROTOCOL", "a frame of a replica");
  /** This time counts ticks, so a process that was stopped itself does not blame its peers. */
  #nowMs = 0;

  constructor(node: QuorumHost, replica: Replica) {
    this.#node = node;
    this.#replica = replica;
  }

  canAsk(node: NodeId): boolean {
    if (node === this.#node.identity.nodeId) return true;
    return this.#node.transport.connected(node) && !this.#linkTo(node).open.isFull;
  }

  /** Whether a request has been waiting for this peer since before the last tick but one. */
  isSlow(node: NodeId): boolean {
    return this.#nowMs - (this.#links.get(node)?.open.oldestMs ?? this.#nowMs) > this.#node.settings.heartbeatMs / 2;
  }

  /** The waiter may be resolved during the call. The request's bytes may change after it. */
  ask(node: NodeId, ask: Ask, waiter: Waiter, tag: number): void {
    this.#node.turns.wake();
    if (node === this.#node.identity.nodeId) return this.#replica.serve(node, ask, waiter, tag);
    if (!this.canAsk(node)) return waiter.resolve(tag, UNREACHABLE);
    const link = this.#linkTo(node);
    writeAsk(link.open.add(waiter, tag, ask.key.length + ask.body.length, this.#nowMs), ask, link.asks);
    if (link.asks.length >= FRAME_BYTES) this.#flush(node, link);
  }

  /** Executes the requests in a peer's frame. Throws PROTOCOL. */
  asked(from: NodeId, session: number, body: Uint8Array): void {
    const link = this.#linkTo(from);
    if (link.requester?.session !== session) {
      link.answers.reset();
      link.requester = { session, resolve: (id, result) => this.#answer(from, link, session, id, result) };
    }
    const reader = this.#reader.over(body);
    while (reader.remaining > 0) {
      const id = reader.u32();
      this.#replica.serve(from, readAsk(reader), link.requester, id);
    }
    this.#node.turns.wake();
  }

  /** Passes on the answers in a peer's frame. Throws PROTOCOL. */
  answered(from: NodeId, body: Uint8Array): void {
    const reader = this.#reader.over(body);
    const link = this.#linkTo(from);
    // The answers may be meant for an earlier process of this node.
    if (reader.u32() !== this.#node.transport.session) return;
    while (reader.remaining > 0) link.open.end(reader.u32(), decodeResult(reader));
    this.#node.turns.wake();
  }

  /** Sends the gathered frames. */
  flush(): void {
    for (const [node, link] of this.#links) if (link.asks.length + link.answers.length > 0) this.#flush(node, link);
  }

  /** Sends the ring to the connected members that have not got it. */
  tellRing(): void {
    for (const { id } of this.#node.members.list())
      if (this.#node.transport.connected(id)) this.#tellRing(id, this.#linkTo(id));
    this.#node.turns.wake();
  }

  lost(peer: NodeId): void {
    const link = this.#linkTo(peer);
    link.toldEpoch = 0;
    link.asks.reset(FRAME_BYTES);
    link.open.expire(this.#nowMs, SILENT);
  }

  tick(tickMs: number): void {
    this.#nowMs += tickMs;
    for (const node of this.#links.keys()) {
      if (this.#node.members.get(node) !== null) continue;
      this.lost(node);
      this.#links.delete(node);
    }
    for (const { open } of this.#links.values())
      open.expire(this.#nowMs - this.#node.settings.requestTimeoutMs, SILENT);
  }

  #answer(to: NodeId, link: Link, session: number, id: number, result: Result): void {
    if (link.requester?.session !== session) return;
    if (link.answers.length === 0) {
      link.answers.u32(session);
      this.#node.turns.wakeForPeers();
    }
    link.answers.u32(id);
    // The accounts of several levels add up.
    const isLarge = result.kind === "version" && result.valueBytes > LARGE_VERSION_BYTES;
    const isPutOff = isLarge && this.#node.transport.backlogBytes(to) >= BACKLOG_BYTES_MAX;
    encodeResult(isPutOff ? integerResult(result.valueBytes) : result, link.answers);
    if (link.answers.length >= FRAME_BYTES) this.#flush(to, link);
  }

  /** A frame that the transport refuses is lost, and its requests time out. */
  #flush(node: NodeId, link: Link): void {
    this.#tellRing(node, link);
    if (!this.#replica.marks.maySendTo(node)) return this.#hold(link);
    link.heldSinceMs = null;
    this.#send(node, FrameType.replicaAsks, link.asks);
    this.#send(node, FrameType.replicaAnswers, link.answers);
  }

  /** Frames are kept only as long as their requests wait. */
  #hold(link: Link): void {
    link.heldSinceMs ??= this.#nowMs;
    if (this.#nowMs - link.heldSinceMs < this.#node.settings.requestTimeoutMs) return;
    link.heldSinceMs = null;
    link.asks.reset(FRAME_BYTES);
    link.answers.reset(FRAME_BYTES);
  }

  #send(node: NodeId, type: FrameType, body: ByteWriter): void {
    if (body.length === 0) return;
    this.#node.transport.frame(node, type, NO_SHARD, (frame) => frame.raw(body.written()));
    this.sentBytes += body.length;
    body.reset(2 * FRAME_BYTES);
  }

  #tellRing(node: NodeId, link: Link): void {
    const ring = this.#node.ring.current;
    if (ring === null || link.toldEpoch >= ring.epoch) return;
    const isSent = this.#node.transport.frame(node, FrameType.ring, NO_SHARD, (frame) =>
      frame.raw(encodeRingPart(ring.record)),
    );
    if (isSent) link.toldEpoch = ring.epoch;
  }

  #linkTo(node: NodeId): Link {
    return this.#links.get(node) ?? this.#links.getOrInsert(node, new Link());
  }
}

/**
 * The leader's side of forwarding for all peers and shards: one server for each pair that has sent something. Main
 * thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Grant, MemoryPool } from "../../core/memory-pool.ts";
import { type Frame, FrameType } from "../../wire/peer-frame-format.ts";
import { ForwardServer } from "./forward-server.ts";
import type { Lane } from "./lane.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";

export class ForwardServers {
  readonly #transport: PeerTransport;
  readonly #memory: MemoryPool;
  readonly #wake: () => void;
  /** The results on their way to each peer. */
  readonly #grants = new Map<NodeId, Grant>();
  readonly #servers = new Map<string, ForwardServer>();
  /** Number of received frames with operations. */
  frameCount = 0;

  constructor(transport: PeerTransport, memory: MemoryPool, wake: () => void) {
    this.#memory = memory;
    this.#transport = transport;
    this.#wake = wake;
  }

  /** Takes a frame of operations from a peer's process. Throws PROTOCOL. */
  received(from: NodeId, session: number, lane: Lane, { type, body }: Frame): void {
    this.frameCount += 1;
    lane.group.noteForwarder(from);
    const key = `${from}/${lane.group.shard}`;
    let server = this.#servers.get(key);
    if (server === undefined || server.session !== session) {
      server?.lose();
      const grant = this.#grants.getOrInsertComputed(from, () => this.#memory.open("peer"));
      server = new ForwardServer(lane.group, from, session, { transport: this.#transport, grant, wake: this.#wake });
      this.#servers.set(key, server);
    }
    server.onForward(body, type === FrameType.forwardRound);
  }

  /** The peer is lost, so it no longer waits for answers or for operations that have not begun. */
  lost(peer: NodeId): void {
    for (const server of this.#servers.values()) if (server.peer === peer) server.lose();
  }

  pump(): void {
    for (const server of this.#servers.values()) server.pump();
  }

  flush(): void {
    for (const server of this.#servers.values()) server.flush();
    for (const [peer, grant] of this.#grants) if (grant.outputBytes > 0) this.#settle(peer, grant);
  }

  /** The link does not tell results from Raft's messages, so results count until it has no more than their bytes. */
  #settle(peer: NodeId, grant: Grant): void {
    // Late answers for a peer that may never return have a limit of their own.
    if (!this.#transport.connected(peer)) return grant.settle(0, 0);
    let unsentBytes = this.#transport.backlogBytes(peer);
    for (const server of this.#servers.values()) if (server.peer === peer) unsentBytes += server.unsentBytes;
    grant.settle(Math.min(grant.outputBytes, unsentBytes), 0);
  }

  /** Drops operations that have waited since before `longAgoMs`. */
  expire(nowMs: number, longAgoMs: number): void {
    for (const server of this.#servers.values()) if (server.isWaiting) server.expire(nowMs, longAgoMs);
  }

  /** Whether waiting operations may continue in the next turn without a new event. */
  get awaitsTurn(): boolean {
    for (const server of this.#servers.values()) if (server.awaitsTurn) return true;
    return false;
  }
}

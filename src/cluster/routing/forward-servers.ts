/**
 * The leader's side of forwarding for all peers and shards: one server for each pair that has sent something. Main
 * thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { ForwardServer } from "./forward-server.ts";
import type { Lane } from "./lane.ts";
import type { PeerTransport } from "../peers/peer-transport.ts";

export class ForwardServers {
  readonly #transport: PeerTransport;
  readonly #wake: () => void;
  readonly #servers = new Map<string, ForwardServer>();
  /** Number of received frames with operations. */
  frameCount = 0;

  constructor(transport: PeerTransport, wake: () => void) {
    this.#transport = transport;
    this.#wake = wake;
  }

  /** Takes a frame of operations from a peer's process. Throws PROTOCOL. */
  received(from: NodeId, session: number, lane: Lane, body: Uint8Array): void {
    this.frameCount += 1;
    const key = `${from}/${lane.group.shard}`;
    let server = this.#servers.get(key);
    if (server === undefined || server.session !== session) {
      if (server !== undefined) server.isLost = true;
      server = new ForwardServer(lane.group, from, session, this.#transport, this.#wake);
      this.#servers.set(key, server);
    }
    server.onForward(body);
  }

  /** The peer is lost, so it no longer waits for answers or for operations that have not begun. */
  lost(peer: NodeId): void {
    for (const [key, server] of this.#servers) {
      if (server.peer !== peer) continue;
      server.isLost = true;
      this.#servers.delete(key);
    }
  }

  pump(): void {
    for (const server of this.#servers.values()) server.pump();
  }

  flush(): void {
    for (const server of this.#servers.values()) server.flush();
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

/** The order, sessions and back-pressure of a real node's client connections. Main thread only. */
import { ConnectionOrdering } from "./api/operation.ts";
import type { ReadMode, Waiter } from "./api/request.ts";
import { SessionAdmin } from "./catalog/session-admin.ts";
import type { Clients } from "./coordinator.ts";
import type { NodeParts } from "./node-parts.ts";
import { PROOF_OF } from "./reads/pending-reads.ts";
import type { Dispatcher } from "./routing/dispatcher.ts";

export class NodeClients implements Clients {
  readonly #node: NodeParts;
  readonly #sessions: SessionAdmin;
  #lastOrdering = 0;

  constructor(node: NodeParts, dispatcher: Dispatcher) {
    this.#node = node;
    this.#sessions = new SessionAdmin(node.lanes.length, node.random, (...command) => dispatcher.submitOwn(...command));
  }

  newOrdering(): ConnectionOrdering {
    this.#lastOrdering = (this.#lastOrdering % 0xffff_ffff) + 1;
    return new ConnectionOrdering(this.#node.lanes.length, this.#lastOrdering);
  }

  setReadMode(ordering: ConnectionOrdering, mode: ReadMode, staleMs: number): void {
    ordering.readMode = mode;
    ordering.proof = PROOF_OF[mode];
    ordering.staleMs = staleMs;
  }

  endOrdering(ordering: ConnectionOrdering): void {
    ordering.hasEnded = true;
  }

  openSession(owner: string, ttlMs: number, waiter: Waiter, tag: number): void {
    this.#sessions.open(owner, ttlMs, (result) => waiter.resolve(tag, result));
  }

  closeSession(session: number, waiter: Waiter, tag: number): void {
    this.#sessions.close(session, (result) => waiter.resolve(tag, result));
  }

  executeReads(): void {
    this.#node.turns.touched.executeReads();
  }

  get congested(): boolean {
    return this.#node.turns.backlog.isCongested();
  }

  onRelief(run: () => void): void {
    this.#node.turns.backlog.onRelief(run);
    this.#node.turns.wake();
  }

  get isTurnAhead(): boolean {
    return this.#node.turns.isScheduled;
  }
}

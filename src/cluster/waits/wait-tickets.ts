/**
 * The places of this node's waiters in the queues of all leaders (wait-queues.ts). A session with the leader of a shard
 * ends when a frame is missing, the leader changes or nothing arrives for long. Then all tickets of the shard join
 * again, with the time that they have waited, which keeps their order. Main thread only.
 */
import { bytesOfString } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import type { Random } from "../../core/random.ts";
import type { TokenTable } from "../../core/token-table.ts";
import type { Clock } from "../../env/clock.ts";
import type { BucketRef } from "../api/request.ts";
import type { WaitFrame, WaitMessage } from "./wait-frame-format.ts";

export interface TicketHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly tokens: TokenTable;
  /** NO_NODE unless the leader is known and connected. */
  leaderOf(shard: number): NodeId;
  send(to: NodeId, shard: number, frame: WaitFrame): void;
}

export interface TicketHolder {
  readonly bucket: BucketRef;
  /** On the monotonic clock. */
  readonly sinceMs: number;
  /** The holder must look at the key, and then rest or leave. It may be woken again before that. */
  woken(ticket: Ticket): void;
}

export interface Ticket {
  readonly holder: TicketHolder;
  /** One character for each byte. */
  readonly key: string;
  /** Waiters with the same key and line compete for the same elements. Null: this one takes nothing from others. */
  readonly line: string | null;
  /** Changes with each join, so that an answer to an earlier wake-up counts for nothing. */
  id: number;
  shard: number;
}

interface ShardTickets {
  readonly tickets: Map<number, Ticket>;
  session: { readonly id: number; readonly leader: NodeId; sentCount: number; receivedCount: number } | null;
  silentTicks: number;
}

export class WaitTickets {
  readonly #host: TicketHost;
  /** The shards with tickets, and those that have had some since the last renewal. */
  readonly #shards = new Map<number, ShardTickets>();
  /** The id under which the tickets of each bucket have joined. */
  readonly #buckets = new Map<BucketRef, { readonly id: number; readonly tickets: Set<Ticket> }>();
  #lastId = 0;

  constructor(host: TicketHost) {
    this.#host = host;
  }

  join(ticket: Ticket): void {
    const { bucket } = ticket.holder;
    this.#followBucket(bucket);
    const key = bytesOfString(ticket.key);
    ticket.shard = this.#host.tokens.shardOf(bucket, key, 0, key.length);
    const ofBucket = this.#buckets.get(bucket) ?? { id: bucket.id, tickets: new Set() };
    this.#buckets.set(bucket, ofBucket);
    ofBucket.tickets.add(ticket);
    const state = this.#shards.get(ticket.shard) ?? { tickets: new Map(), session: null, silentTicks: 0 };
    this.#shards.set(ticket.shard, state);
    if (state.session === null) this.#open(ticket.shard, state);
    this.#register(state, ticket);
  }

  leave(ticket: Ticket): void {
    const { bucket } = ticket.holder;
    const { tickets } = this.#buckets.get(bucket)!;
    tickets.delete(ticket);
    if (tickets.size === 0) this.#buckets.delete(bucket);
    this.#shards.get(ticket.shard)!.tickets.delete(ticket.id);
    this.#tell(ticket.shard, { kind: "leave", ticket: ticket.id });
  }

  /** `id` is the one that the ticket had when it was woken. */
  rest(ticket: Ticket, id: number): void {
    if (ticket.id === id) this.#tell(ticket.shard, { kind: "rest", ticket: id });
  }

  received(from: NodeId, shard: number, frame: WaitFrame): void {
    const state = this.#shards.get(shard);
    if (state?.session?.id !== frame.session || state.session.leader !== from) return;
    if (frame.kind === "closed" || frame.ordinal !== state.session.receivedCount++) {
      state.session = null;
      return;
    }
    state.silentTicks = 0;
    const ticket = frame.kind === "wake" ? state.tickets.get(frame.ticket) : undefined;
    ticket?.holder.woken(ticket);
  }

  /** Counts ticks and not time, so a process that was stopped itself does not blame the leaders. */
  tick(isRenewal: boolean, silentTicksMax: number): void {
    for (const bucket of this.#buckets.keys()) this.#followBucket(bucket);
    for (const [shard, state] of this.#shards) {
      const isBroken = state.session?.leader !== this.#host.leaderOf(shard) || ++state.silentTicks > silentTicksMax;
      if (state.tickets.size === 0 && (isBroken || isRenewal)) this.#shards.delete(shard);
      else if (isBroken) this.#open(shard, state);
      else if (isRenewal) this.#tell(shard, { kind: "renew" });
    }
  }

  /** An emptied bucket has a new id, and one that was created anew may lie in other shards. */
  #followBucket(bucket: BucketRef): void {
    const joined = this.#buckets.get(bucket);
    if (joined === undefined || joined.id === bucket.id) return;
    const tickets = [...joined.tickets];
    for (const ticket of tickets.toReversed()) this.leave(ticket);
    for (const ticket of tickets) this.join(ticket);
  }

  #open(shard: number, state: ShardTickets): void {
    const leader = this.#host.leaderOf(shard);
    state.session = leader === NO_NODE ? null : { id: this.#host.random.u32(), leader, sentCount: 0, receivedCount: 0 };
    state.silentTicks = 0;
    if (state.session === null) return;
    const tickets = [...state.tickets.values()];
    state.tickets.clear();
    for (const ticket of tickets) this.#register(state, ticket);
  }

  #register(state: ShardTickets, ticket: Ticket): void {
    const { holder, key, line, shard } = ticket;
    const bucket = this.#buckets.get(holder.bucket)!.id;
    ticket.id = ++this.#lastId;
    state.tickets.set(ticket.id, ticket);
    const queue = bytesOfString(
      `${key}${line === null ? `\0${state.session?.id} ${ticket.id}` : `\n${line}`} ${key.length}`,
    );
    const hash = murmur3(queue, 0, key.length, bucket) >>> 0;
    const waitedMs = Math.floor(this.#host.clock.monotonicMs() - holder.sinceMs);
    this.#tell(shard, { kind: "join", ticket: ticket.id, bucket, hash, queue, waitedMs });
  }

  #tell(shard: number, message: WaitMessage): void {
    const session = this.#shards.get(shard)?.session;
    if (session)
      this.#host.send(session.leader, shard, { ...message, session: session.id, ordinal: session.sentCount++ });
  }
}

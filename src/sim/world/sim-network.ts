/**
 * Streams between simulated hosts. One `SimNetwork` is a host's view of the `Wire` that all share.
 *
 * A stream delivers data in order after a delay. A blocked direction delays it, and a stream that is delayed too long
 * breaks on both sides. As with TCP, nothing arrives behind a gap.
 *
 * A direction with a `Link` has a distance and a bandwidth. Its chunks arrive in packets, each behind all earlier ones.
 *
 * In `frames` mode a chunk (the bytes of one `write`) that stands alone may be lost, duplicated or reordered, unlike in
 * real streams. This is the harder network of the Raft papers. The first chunks of a stream, with the hello, are not
 * affected.
 */

import { splitAddress } from "../../core/address.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Accept, Connection, ConnectionHandler, Listener, Network } from "../../env/network.ts";
import type { Range, Scheduler, SimProcess } from "./scheduler.ts";

export interface WireOptions {
  readonly delayMs: Range;
  /** Probability that a chunk takes `slowMs` longer. */
  readonly slowChance: number;
  readonly slowMs: Range;
  /** Probability for each chunk that its stream breaks instead. */
  readonly cutChance: number;
  /** Probability that a peer notices the end of a host at once. The default is a half. */
  readonly noticeChance?: number;
  /** `frames` mode; null: an ordinary stream. */
  readonly frames: FrameFaults | null;
  /** Bytes in flight in one direction before `write` accepts no more. */
  readonly windowBytes: number;
}

/** Probabilities for each chunk. */
export interface FrameFaults {
  readonly loss: number;
  readonly reordering: number;
  readonly duplication: number;
  /** Whether these faults may hit a chunk. Any other chunk relies on the guarantees of the stream. */
  readonly standsAlone: (chunk: Uint8Array) => boolean;
}

/** One direction between two hosts. Each stream has the whole bandwidth, because nodes send their data on only one. */
export interface Link {
  /** In addition to the wire's delay. */
  readonly delayMs: number;
  readonly bytesPerMs: number;
}

/** A packet has the bytes that its link carries in this time, so that fast links need few events. */
const PACKET_MS = 10;
const SPARED_CHUNKS = 2;
const BROKEN_AFTER_MS: Range = { min: 800, max: 3000 };
const RETRY_MS = 10;

interface Host {
  readonly name: string;
  readonly process: SimProcess;
  readonly accept: Map<number, Accept>;
  readonly streams: Set<Endpoint>;
}

export class Wire {
  readonly scheduler: Scheduler;
  options: WireOptions;
  /** `from>to` pairs of host names between which nothing is delivered. */
  readonly #blocked = new Set<string>();
  /** `from>to` pairs with an additional delay. */
  readonly #slow = new Map<string, Range>();
  readonly #links = new Map<string, Link>();
  readonly #narrowed = new Map<string, Link>();
  readonly #hosts = new Map<string, Host>();
  readonly #sentBytes = new Map<string, number>();

  constructor(scheduler: Scheduler, options: WireOptions) {
    this.scheduler = scheduler;
    this.options = options;
  }

  /** Blocks one direction; block both for an ordinary partition. */
  block(from: string, to: string): void {
    this.#blocked.add(`${from}>${to}`);
  }

  heal(from: string, to: string): void {
    this.#blocked.delete(`${from}>${to}`);
  }

  healAll(): void {
    this.#blocked.clear();
    this.#slow.clear();
    this.#narrowed.clear();
  }

  /** Adds a delay to this direction from now on. */
  slowDown(from: string, to: string, moreMs: Range): void {
    this.#slow.set(`${from}>${to}`, moreMs);
  }

  /** Sets the link of one direction. It is no fault, so `healAll` leaves it. */
  setLink(from: string, to: string, link: Link): void {
    this.#links.set(`${from}>${to}`, link);
  }

  /** Lowers the bandwidth of this direction until `healAll`. */
  narrow(from: string, to: string, bytesPerMs: number): void {
    this.#narrowed.set(`${from}>${to}`, { delayMs: this.linkOf(from, to)?.delayMs ?? 0, bytesPerMs });
  }

  linkOf(from: string, to: string): Link | undefined {
    if (this.#links.size + this.#narrowed.size === 0) return undefined;
    return this.#narrowed.get(`${from}>${to}`) ?? this.#links.get(`${from}>${to}`);
  }

  /** The bytes that all streams have accepted for a host, over all its lives. */
  bytesSentTo(name: string): number {
    return this.#sentBytes.get(name) ?? 0;
  }

  noteSent(to: string, byteCount: number): void {
    this.#sentBytes.set(to, this.bytesSentTo(to) + byteCount);
  }

  /** Breaks every stream of a host with its data in flight. Peers may dial again at once. */
  cutStreams(name: string): void {
    for (const stream of [...(this.#hosts.get(name)?.streams ?? [])]) stream.cut();
  }

  isBlocked(from: string, to: string): boolean {
    return this.#blocked.has(`${from}>${to}`);
  }

  /** Whether a stream that `from` has dialed has worked at its usual speed since this time. */
  isClear(from: string, to: string, sinceMs: number): boolean {
    if (this.isBlocked(from, to) || this.#slow.has(`${from}>${to}`)) return false;
    return (
      this.#hosts
        .get(from)
        ?.streams.values()
        .some((stream) => stream.isClearTo(to, sinceMs)) === true
    );
  }

  /** The network of one life of a host. */
  attach(name: string, process: SimProcess): SimNetwork {
    const host: Host = { name, process, accept: new Map(), streams: new Set() };
    this.#hosts.set(name, host);
    return new SimNetwork(this, host);
  }

  /** The host is gone. Its peers notice later, as without a FIN. */
  detach(name: string): void {
    const host = this.#hosts.get(name);
    if (host === undefined) return;
    this.#hosts.delete(name);
    for (const stream of host.streams) {
      const isNoticed = this.scheduler.random.chance(this.options.noticeChance ?? 0.5);
      stream.vanish(isNoticed ? RETRY_MS : this.scheduler.duration(BROKEN_AFTER_MS));
    }
  }

  hostAt(name: string): Host | undefined {
    return this.#hosts.get(name);
  }

  delayMs(from: string, to: string): number {
    const { random } = this.scheduler;
    const slow = random.chance(this.options.slowChance) ? this.scheduler.duration(this.options.slowMs) : 0;
    const moreMs = this.#slow.get(`${from}>${to}`);
    const more = moreMs === undefined ? 0 : this.scheduler.duration(moreMs);
    return this.scheduler.duration(this.options.delayMs) + slow + more + (this.linkOf(from, to)?.delayMs ?? 0);
  }
}

class SimNetwork implements Network {
  readonly #wire: Wire;
  readonly #host: Host;

  constructor(wire: Wire, host: Host) {
    this.#wire = wire;
    this.#host = host;
  }

  listen(address: string, accept: Accept): Listener {
    const { port } = splitAddress(address);
    if (this.#host.accept.has(port)) throw new EnvelopeError("CONFIG", `${address} is taken`);
    this.#host.accept.set(port, accept);
    return { port, close: () => this.#host.accept.delete(port) };
  }

  dial(address: string, opened: Accept, failed: (reason: string) => void): void {
    const wire = this.#wire;
    const { hostname: name, port } = splitAddress(address);
    const own = this.#host;
    const fail = (): void => {
      wire.scheduler.schedule(wire.delayMs(name, own.name), own.process, () => failed(`cannot reach ${address}`));
    };
    wire.scheduler.schedule(wire.delayMs(own.name, name), null, () => {
      const other = wire.hostAt(name);
      const accept = other?.accept.get(port);
      const unreachable = wire.isBlocked(own.name, name) || wire.isBlocked(name, own.name);
      if (!own.process.alive) return;
      if (other === undefined || accept === undefined || unreachable) return fail();
      const near = new Endpoint(wire, own, name, true);
      const far = new Endpoint(wire, other, own.name, false);
      near.join(far);
      far.join(near);
      wire.scheduler.schedule(0, other.process, () => far.attach(accept(far)));
      wire.scheduler.schedule(wire.delayMs(name, own.name), own.process, () => near.attach(opened(near)));
    });
  }
}

/** A chunk in flight that keeps its order. */
interface Passage {
  readonly chunk: Uint8Array;
  /** A blocked direction loses such a chunk, and delays any other. */
  readonly standsAlone: boolean;
  readonly isLost: boolean;
  /** If it is still blocked at this time, the stream breaks. */
  readonly breaksAtMs: number;
  hasArrived: boolean;
}

/** One end of a stream. */
class Endpoint implements Connection {
  readonly remoteAddress: string;
  readonly certificateName = null;
  readonly certificateHosts: readonly string[] = [];
  readonly #wire: Wire;
  readonly #host: Host;
  readonly #remoteHost: string;
  #peer: Endpoint | null = null;
  #handler: ConnectionHandler | null = null;
  /** `finishing`: this side neither sends nor receives any more, but its earlier data is still delivered. */
  #state: "open" | "finishing" | "closed" = "open";
  #paused = false;
  #full = false;
  /** Data that arrived before there was a handler, or during a pause. */
  #waiting: Uint8Array[] = [];
  #bytesOnTheWay = 0;
  #chunkCount = 0;
  #lastArrivalMs = 0;
  /** When the link has sent the last packet so far. */
  #sentMs = 0;
  /** Chunks in flight, in order. */
  readonly #line: Passage[] = [];
  #isHeld = false;
  /** A chunk has broken the stream, so no later one may arrive before the ends notice that. */
  #hasGap = false;
  readonly #hasDialed: boolean;
  /** Until this time the stream was new or broken, or a chunk of this end was late or lost. */
  #troubledUntilMs: number;

  constructor(wire: Wire, host: Host, remoteHost: string, hasDialed: boolean) {
    this.#hasDialed = hasDialed;
    this.#troubledUntilMs = wire.scheduler.nowMs;
    this.#wire = wire;
    this.#host = host;
    this.#remoteHost = remoteHost;
    this.remoteAddress = `${remoteHost}:1`;
    host.streams.add(this);
  }

  join(peer: Endpoint): void {
    this.#peer = peer;
  }

  isClearTo(host: string, sinceMs: number): boolean {
    const isClear = (end: Endpoint): boolean => end.#state === "open" && end.#troubledUntilMs < sinceMs;
    return this.#hasDialed && this.#remoteHost === host && isClear(this) && isClear(this.#peer!);
  }

  attach(handler: ConnectionHandler): void {
    this.#handler = handler;
    if (this.#state === "closed") this.#announceClose();
    else this.#drainWaiting();
  }

  write(bytes: Uint8Array, start: number, byteCount: number): number {
    const { scheduler } = this.#wire;
    if (this.#state !== "open" || !this.#host.process.alive) return -1;
    if (this.#bytesOnTheWay >= this.#wire.options.windowBytes) {
      this.#full = true;
      return 0;
    }
    this.#bytesOnTheWay += byteCount;
    this.#wire.noteSent(this.#remoteHost, byteCount);
    const chunk = bytes.slice(start, start + byteCount);
    // A process that is paused before this point may not live to send it.
    if (scheduler.isAhead) scheduler.schedule(0, this.#host.process, () => this.#send(chunk));
    else this.#send(chunk);
    return byteCount;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#wire.scheduler.schedule(0, this.#host.process, () => this.#drainWaiting());
  }

  shutdown(): void {
    if (this.#state !== "open") return;
    this.#state = "finishing";
    const afterLast = Math.max(this.#delayMs(), this.#lastArrivalMs - this.#wire.scheduler.nowMs + 1);
    this.#wire.scheduler.schedule(afterLast, null, () => this.#peer?.close());
    this.#wire.scheduler.schedule(afterLast, null, () => this.close());
  }

  terminate(): void {
    if (this.#state === "closed") return;
    this.#wire.scheduler.schedule(this.#delayMs(), null, () => this.#peer?.close());
    this.close();
  }

  /** Closes this side; the handler is called outside of any call. */
  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#waiting = [];
    this.#host.streams.delete(this);
    if (this.#handler !== null) this.#announceClose();
  }

  #announceClose(): void {
    const handler = this.#handler;
    this.#wire.scheduler.schedule(0, this.#host.process, () => handler?.onClose());
  }

  /** The host of this end is gone without notice. */
  vanish(noticedMs: number): void {
    this.#state = "closed";
    this.#wire.scheduler.schedule(noticedMs, null, () => this.#peer?.close());
  }

  #send(chunk: Uint8Array): void {
    const { options, scheduler } = this.#wire;
    const { random } = scheduler;
    const spared = this.#chunkCount++ < SPARED_CHUNKS;
    if (this.#hasGap) return;
    this.#hasGap = !spared && random.chance(options.cutChance);
    if (this.#hasGap) return this.cut();
    const link = this.#wire.linkOf(this.#host.name, this.#remoteHost);
    if (link !== undefined) return this.#sendPackets(chunk, link);
    const { frames } = options;
    const arrivalMs = scheduler.nowMs + this.#delayMs();
    const isFree = frames !== null && !spared && frames.standsAlone(chunk);
    if (isFree && random.chance(frames.reordering)) {
      this.#passAlone(chunk, arrivalMs + scheduler.duration({ min: 0, max: 30 }));
    } else {
      this.#lastArrivalMs = Math.max(this.#lastArrivalMs, arrivalMs);
      this.#passInLine(chunk, isFree, isFree && random.chance(frames.loss));
    }
    if (isFree && random.chance(frames.duplication)) {
      this.#bytesOnTheWay += chunk.length;
      this.#passAlone(chunk.slice(), this.#lastArrivalMs + this.#delayMs());
    }
  }

  #sendPackets(chunk: Uint8Array, { bytesPerMs }: Link): void {
    const packetBytes = Math.ceil(bytesPerMs * PACKET_MS);
    for (let start = 0; start < chunk.length; start += packetBytes) {
      const packet = chunk.slice(start, start + packetBytes);
      this.#sentMs = Math.max(this.#sentMs, this.#wire.scheduler.nowMs) + packet.length / bytesPerMs;
      this.#lastArrivalMs = Math.max(this.#lastArrivalMs, this.#sentMs + this.#delayMs());
      this.#passInLine(packet, false, false);
    }
  }

  #passAlone(chunk: Uint8Array, arrivalMs: number): void {
    const { scheduler } = this.#wire;
    scheduler.schedule(arrivalMs - scheduler.nowMs, null, () => {
      const peer = this.#peer;
      this.#taken(chunk.length);
      if (peer !== null && !this.#isBlocked) peer.#receive(chunk);
    });
  }

  #passInLine(chunk: Uint8Array, standsAlone: boolean, isLost: boolean): void {
    const { scheduler } = this.#wire;
    const arrivalMs = this.#lastArrivalMs;
    const breaksAtMs = arrivalMs + scheduler.duration(BROKEN_AFTER_MS);
    if (isLost || arrivalMs > scheduler.nowMs + this.#wire.options.delayMs.max)
      this.#troubledUntilMs = Math.max(this.#troubledUntilMs, arrivalMs);
    const passage: Passage = { chunk, standsAlone, isLost, breaksAtMs, hasArrived: false };
    this.#line.push(passage);
    scheduler.schedule(arrivalMs - scheduler.nowMs, null, () => {
      passage.hasArrived = true;
      if (!this.#isHeld) this.#advanceLine();
    });
  }

  /** Delivers what has arrived. */
  #advanceLine(): void {
    this.#isHeld = false;
    const { scheduler } = this.#wire;
    for (let first = this.#line[0]; first?.hasArrived === true; first = this.#line[0]) {
      if (this.#peer === null || this.#peer.#state === "closed") return;
      if (this.#isBlocked && !first.standsAlone) {
        if (scheduler.nowMs > first.breaksAtMs) return this.cut();
        this.#isHeld = true;
        scheduler.schedule(RETRY_MS, null, () => this.#advanceLine());
        return;
      }
      this.#line.shift();
      this.#taken(first.chunk.length);
      if (!first.isLost && !this.#isBlocked) this.#peer.#receive(first.chunk);
    }
  }

  get #isBlocked(): boolean {
    return this.#peer !== null && this.#wire.isBlocked(this.#host.name, this.#peer.#host.name);
  }

  #delayMs(): number {
    return this.#wire.delayMs(this.#host.name, this.#remoteHost);
  }

  /** Breaks the stream: both sides notice, at different times. */
  cut(): void {
    const { scheduler } = this.#wire;
    this.#troubledUntilMs = Infinity;
    scheduler.schedule(this.#delayMs(), null, () => this.close());
    scheduler.schedule(this.#delayMs(), null, () => this.#peer?.close());
  }

  #taken(byteCount: number): void {
    this.#bytesOnTheWay -= byteCount;
    if (!this.#full || this.#state !== "open" || this.#bytesOnTheWay >= this.#wire.options.windowBytes) return;
    this.#full = false;
    this.#wire.scheduler.schedule(0, this.#host.process, () => {
      if (this.#state === "open") this.#handler?.onDrain();
    });
  }

  #receive(chunk: Uint8Array): void {
    if (!this.#host.process.alive || this.#state !== "open") return;
    this.#waiting.push(chunk);
    this.#wire.scheduler.schedule(0, this.#host.process, () => this.#drainWaiting());
  }

  #drainWaiting(): void {
    while (!this.#paused && this.#handler !== null && this.#state === "open") {
      const chunk = this.#waiting.shift();
      if (chunk === undefined) return;
      this.#handler.onData(chunk);
    }
  }
}

/**
 * One connection between a program and the client port of a node. Each direction keeps its order, and can be delayed
 * or lost by itself. So a request can still arrive when the program has long given up its connection.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { EventEmitter } from "node:events";
import { checksum } from "../../../src/client/transport/socket-channel.ts";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import type { ConnectionHandler } from "../../../src/env/network.ts";
import { SOCKET } from "../../../src/sim/bank/sim-port.ts";
import type { SimProcess } from "../../../src/sim/world/scheduler.ts";
import { BINARY_MAGIC, BinaryFrameReader, beginBinaryFrame, endBinaryFrame } from "../../../src/wire/binary-format.ts";
import { type BinaryReply, encodeReply, ReplyType } from "../../../src/wire/binary-reply-format.ts";
import { RequestType } from "../../../src/wire/binary-request-format.ts";
import type { Run } from "./run.ts";

const DELAY_MS = { min: 0.1, max: 0.4 };
/** Keeps two events of one direction in their order despite rounding. */
const GAP_MS = 1e-6;
const SPLIT_CHANCE = 0.05;
const REQUEST_NAMES = new Map(Object.entries(RequestType).map(([name, type]) => [type, name]));

class Direction {
  /** Whether all further bytes are lost. */
  isLost = false;
  readonly #run: Run;
  #lastMs = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  /** Nothing that is sent from now on arrives within this time. */
  hold(ms: number): void {
    this.#lastMs = Math.max(this.#lastMs, this.#run.nowMs + ms);
  }

  /** The delay of the next arrival. */
  nextDelayMs(): number {
    const { nowMs, cluster } = this.#run;
    this.#lastMs = Math.max(this.#lastMs + GAP_MS, nowMs + cluster.scheduler.duration(DELAY_MS));
    return this.#lastMs - nowMs;
  }
}

export interface LinkOwner {
  readonly process: SimProcess;
  /** The links that are open at the program's end. */
  readonly links: Set<Link>;
  /** Called before a request leaves, so that a fault can be aimed at it. */
  onRequest(link: Link, type: string, id: number): void;
}

export class Link {
  readonly node: string;
  readonly requests: Direction;
  readonly answers: Direction;
  /** The program's end. */
  readonly socket = Object.assign(new EventEmitter(), {
    write: (bytes: Uint8Array) => this.#sendRequests(bytes),
    destroy: () => this.cut(),
    setNoDelay() {},
    setKeepAlive() {},
  });
  readonly #run: Run;
  readonly #owner: LinkOwner;
  readonly #nodeProcess: SimProcess | null;
  readonly #inContext = AsyncLocalStorage.snapshot();
  readonly #frames = new BinaryFrameReader(checksum);
  readonly #answerFrames = new BinaryFrameReader(checksum);
  /** The types of the requests that the node has got and not answered, by id. */
  readonly #unanswered = new Map<number, string>();
  #handler: ConnectionHandler | null = null;
  #hasGreeted = false;
  /** Whether the program has seen the end, after which no data arrives. */
  #hasEnded = false;

  /** The connection is refused if the node is down or cannot be reached. */
  constructor(run: Run, owner: LinkOwner, node: string, isReachable: boolean) {
    this.node = node;
    this.requests = new Direction(run);
    this.answers = new Direction(run);
    this.#run = run;
    this.#owner = owner;
    this.#nodeProcess = run.cluster.nodes[node].process;
    this.#frames.frameBytesMax = this.#answerFrames.frameBytesMax = Infinity;
    if (this.#nodeProcess === null || !isReachable) {
      this.#emit(this.answers.nextDelayMs(), "error", new Error("connection refused"));
      return;
    }
    const end = (): void => this.#close(this.answers.nextDelayMs());
    const write = (bytes: Uint8Array, start: number, byteCount: number): number => {
      this.#sendAnswers(bytes.slice(start, start + byteCount));
      return byteCount;
    };
    owner.links.add(this);
    this.#atNode(() => (this.#handler = run.ports.get(node)!({ ...SOCKET, write, shutdown: end, terminate: end })));
    this.#emit(this.answers.nextDelayMs(), "connect");
  }

  /** Whether the program waits in vain on this link. */
  get isBroken(): boolean {
    return this.requests.isLost || this.answers.isLost || !this.#nodeProcess?.alive;
  }

  /** The program notices the end at once, and the node behind the requests that are under way. */
  cut(): void {
    this.#close(DELAY_MS.min);
  }

  /** The program gets this answer at once, in place of one that is lost. */
  answer(id: number, reply: BinaryReply): void {
    const writer = new ByteWriter();
    const start = beginBinaryFrame(writer, ReplyType[reply.type], id);
    encodeReply(reply, writer);
    endBinaryFrame(writer, start, checksum);
    this.#emit(0, "data", writer.written());
  }

  #close(noticeMs: number): void {
    if (!this.#owner.links.delete(this)) return;
    this.answers.isLost = true;
    this.#emit(noticeMs, "close");
    // A fault may be aimed at a request that is being written, which still leaves before the end.
    this.#run.cluster.scheduler.schedule(0, null, () => {
      this.requests.isLost = true;
      for (const type of this.#unanswered.values()) this.#run.orphanedMs.set(type, this.#run.nowMs);
      this.#atNode(() => this.#handler?.onClose());
    });
  }

  #sendRequests(bytes: Uint8Array): void {
    this.#frames.feed(bytes.slice(this.#hasGreeted ? 0 : BINARY_MAGIC.length));
    this.#hasGreeted = true;
    for (let frame = this.#frames.next(); frame !== null; frame = this.#frames.next()) {
      const type = REQUEST_NAMES.get(frame.type)!;
      if (!this.isBroken) this.#owner.onRequest(this, type, frame.requestId);
      if (!this.requests.isLost) this.#unanswered.set(frame.requestId, type);
    }
    if (!this.requests.isLost) this.#atNode(() => this.#handler!.onData(bytes));
  }

  #sendAnswers(bytes: Uint8Array): void {
    this.#answerFrames.feed(bytes.slice());
    for (let frame = this.#answerFrames.next(); frame !== null; frame = this.#answerFrames.next())
      this.#unanswered.delete(frame.requestId);
    if (this.answers.isLost) return;
    const { random } = this.#run;
    const middle = random.chance(SPLIT_CHANCE) ? random.below(bytes.length) : 0;
    if (middle > 0) this.#emit(this.answers.nextDelayMs(), "data", bytes.slice(0, middle));
    this.#emit(this.answers.nextDelayMs(), "data", bytes.subarray(middle));
  }

  #atNode(event: () => void): void {
    this.#run.cluster.scheduler.schedule(this.requests.nextDelayMs(), this.#nodeProcess, event);
  }

  #emit(ms: number, event: string, argument?: unknown): void {
    const emit = (): void => {
      if (event === "data" && this.#hasEnded) return;
      this.#hasEnded ||= event === "close";
      this.socket.emit(event, argument);
    };
    this.#run.runtime.after(ms, this.#owner.process, () => this.#inContext(emit));
  }
}

/**
 * A client's connection, whichever protocol it speaks: when requests are taken from what has come, when the socket is read
 * from, when replies leave, and how it ends. Each protocol extends this class with its framing.
 *
 *   onData ──take──▶ bytes that wait ──takeRequest──▶ protocol ──touch──▶ port ──flush──▶ sendReplies ──▶ socket
 *
 * No request is taken (the connection *stalls*) while too many are unanswered, while the client does not read its replies,
 * while the node is congested, and while the tenant's share of the turn is used up. What has arrived then stays where it is,
 * and input-gate.ts says whether more is read. Beyond `outputBytesMax` of unread replies the connection is closed.
 *
 * A client that sends nothing more may still read: what it has asked is carried out and answered, then the connection
 * closes. Main thread only.
 */
import type { Connection, ConnectionHandler } from "../../env/network.ts";
import { ConnectionLogin, type LoginOwner } from "../access/connection-login.ts";
import type { MemoryHolder } from "../port/client-memory.ts";
import type { ListedClient, ShownClient } from "../command/command-client.ts";
import type { ConnectionPort, PortClient } from "./connection-port.ts";
import { ConnectionShare } from "../port/connection-share.ts";
import { FRAME_PROGRESS_BYTES, FrameWatch } from "./frame-watch.ts";
import { InputGate } from "./input-gate.ts";
import { FIRST_BUCKET } from "../port/session.ts";
import { outputBytesBeside, requestsAheadBytes } from "../port/settings.ts";
import type { TurnTaker } from "../port/turn-shares.ts";

/** All replies were sent, the socket is full, there are more than were to be sent, or the connection is gone. */
export type SendOutcome = "sent" | "full" | "more" | "gone";

/** The replies that a connection owes. */
export interface OwedReplies {
  /** Operations without an answer. */
  readonly openCount: number;
  /** Bytes of replies that have not left. */
  readonly unsentBytes: number;
  /** Unsent bytes, and those that open reads are expected to bring. */
  readonly expectedBytes: number;
}

export abstract class PortConnection
  implements ConnectionHandler, ListedClient, LoginOwner, MemoryHolder, PortClient, TurnTaker
{
  readonly id: number;
  readonly port: ConnectionPort;
  readonly remoteAddress: string;
  readonly localHost: string | undefined;
  readonly openedMs: number;
  lastInputMs: number;
  /** When its requests were last taken after a stall. */
  resumedMs = 0;
  readonly login: ConnectionLogin;
  readonly share: ConnectionShare;
  /** Of a request that is half sent. */
  readonly frameWatch: FrameWatch;
  /** Of replies that the client does not read while it sends nothing either. */
  readonly outputWatch: FrameWatch;
  countedBytes = 0;
  protected readonly connection: Connection;
  readonly #gate: InputGate;
  /** Whether it takes requests. Afterwards it closes as soon as everything is answered and sent. */
  isOpen = true;
  isGone = false;
  #isDirty = false;
  #isSocketFull = false;
  #isPumping = false;
  #isStalled = false;
  /** The client sends nothing more. */
  #hasAllInput = false;
  #commandsAtRest = 0;
  /** The connection of another protocol that has taken over the socket. */
  #successor: ConnectionHandler | null = null;

  constructor(id: number, port: ConnectionPort, connection: Connection) {
    const { clock } = port;
    this.id = id;
    this.port = port;
    this.connection = connection;
    this.remoteAddress = connection.remoteAddress;
    this.localHost = connection.localHost;
    this.openedMs = clock.monotonicMs();
    this.lastInputMs = this.openedMs;
    this.frameWatch = new FrameWatch(clock);
    this.outputWatch = new FrameWatch(clock);
    this.#gate = new InputGate(connection, clock);
    this.login = new ConnectionLogin(port.access, clock, this);
    this.share = new ConnectionShare(port.shares, this, this.login.tenantName(FIRST_BUCKET));
  }

  // ── what a protocol adds ──

  abstract readonly shown: ShownClient;
  /** Requests it has made. */
  abstract readonly commandCount: number;
  /** Requests without an answer. */
  abstract readonly unansweredCount: number;
  /** Bytes of replies that have not left. */
  abstract readonly unsentBytes: number;
  abstract readonly heldBytes: number;
  abstract principalChanged(): void;
  /** Bytes that have come and belong to no request that was taken. */
  protected abstract readonly keptBytes: number;
  protected abstract readonly replies: OwedReplies;
  /** The next request must wait for something that ends by itself. */
  protected abstract readonly isHeldUp: boolean;
  /** A request has begun to come and is not whole. */
  protected abstract readonly isInsideRequest: boolean;
  /** Keeps bytes that have come; false: the connection is closed, or another one speaks in its place. */
  protected abstract take(bytes: Uint8Array): boolean;
  /** Takes the next request and carries it out; false: there is no whole one. */
  protected abstract takeRequest(): boolean;
  /** Hands replies to the socket, at most `bytesMax`. */
  protected abstract sendReplies(bytesMax: number): SendOutcome;
  /** Replies have left: resumes work that waited for room. */
  protected abstract repliesLeft(): void;
  /** The client sends nothing more, so open scans get no further credits. */
  protected abstract inputEnded(): void;
  /** Frees spare buffers: the connection has been idle for a while. */
  protected abstract giveBack(): void;
  /** The connection is closed: lets go of everything. */
  protected abstract release(): void;

  // ── from the network ──

  onData(bytes: Uint8Array): void {
    if (!this.isOpen) {
      this.#successor?.onData(bytes);
      return;
    }
    this.lastInputMs = this.port.clock.monotonicMs();
    if (!this.take(bytes)) return;
    this.port.traffic.receivedBytes += bytes.length;
    this.share.received();
    if (this.#isSocketFull) this.outputWatch.progress(bytes.length, 0);
    if (this.#isStalled) this.#keep();
    else this.#pump();
    this.#watchFrame(bytes.length);
    // If all requests were taken, the coming flush counts what is left.
    const isCountedSoon = this.#isDirty && !this.#isStalled && this.frameWatch.sinceMs === 0;
    if (!this.isGone && !isCountedSoon) this.port.memory.count(this);
  }

  onDrain(): void {
    if (this.#successor !== null) return this.#successor.onDrain();
    this.#isSocketFull = false;
    this.flush();
  }

  onEnd(): void {
    if (this.#successor !== null) return this.#successor.onEnd?.();
    this.#hasAllInput = true;
    this.#finishIfAllTaken();
  }

  onClose(): void {
    if (this.#successor !== null) return this.#successor.onClose();
    if (!this.isGone) this.#close();
  }

  // ── for the port ──

  /** Hands the gathered replies to the socket and, if that ended a stall, takes the waiting requests. */
  flush(): void {
    this.#isDirty = false;
    if (this.isGone) return;
    const unsentBytes = this.#isSocketFull ? this.replies.unsentBytes : this.#send();
    if (unsentBytes > 0) {
      const bytesMax = this.login.outputBytesMax(this.port.settings.outputBytesMax);
      if (unsentBytes > bytesMax) this.abort(`more than ${bytesMax} bytes of replies were not read`);
    }
    if (this.isGone) return;
    this.repliesLeft();
    if (!this.isOpen && !this.isGone) this.#closeIfDone();
    else if (this.#isStalled) this.tryContinue();
    if (!this.isGone) this.port.memory.count(this);
  }

  takeTurn(): void {
    this.flush();
  }

  /** Resumes after a stall, unless the connection is still blocked. */
  tryContinue(): void {
    if (!this.#isStalled || !this.isOpen) return;
    if (this.#isBlocked()) return this.#waitForWhatBlocks();
    this.#isStalled = false;
    this.resumedMs = this.port.clock.monotonicMs();
    this.#pump();
    if (this.#isStalled || !this.isOpen) return;
    this.#gate.open();
    this.#watchFrame(FRAME_PROGRESS_BYTES);
    this.#finishIfAllTaken();
  }

  /** Takes no more requests; closes when everything asked before is answered and sent. */
  finish(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.touch();
  }

  /**
   * Closes and tells the operator why. A client that has all its answers reads the end of the stream, as if it had been idle for
   * too long, which pools expect; any other is cut off.
   */
  abort(reason: string): void {
    if (this.isGone) return;
    this.port.log.info("client closed", { client: this.id, address: this.remoteAddress, reason });
    const hasAll = this.unansweredCount === 0 && this.replies.unsentBytes === 0 && !this.isInsideRequest;
    if (!hasAll || this.login.isStranger) return this.cut();
    this.#close();
    this.connection.shutdown();
  }

  /** Frees spare buffers if no request has arrived since the last call. */
  rest(): void {
    const isResting = this.commandCount === this.#commandsAtRest && this.unansweredCount === 0 && !this.#isStalled;
    this.#commandsAtRest = this.commandCount;
    if (isResting) this.giveBack();
  }

  // ── for the protocol ──

  /** Requests that have come wait. */
  protected get isStalled(): boolean {
    return this.#isStalled;
  }

  /** Has the port flush this connection in this turn: it has replies, or a stall may have ended. */
  protected touch(): void {
    if (this.#isDirty) return;
    this.#isDirty = true;
    this.port.flushSoon(this);
  }

  /**
   * Call it before a long reply is copied to the output. The largest connections are closed only after the turn, in
   * which hundreds may get such a reply. False: there is no room, and this one has been closed.
   */
  protected reserves(byteCount: number): boolean {
    const { memory } = this.port;
    if (memory.isOver) {
      memory.cutOffCount += 1;
      this.abort(`clients hold ${memory.bytes} bytes, the limit is ${memory.bytesMax}, and a long reply is due`);
    } else memory.reserve(this, byteCount);
    return !this.isGone;
  }

  /** Closes at once. */
  protected cut(): void {
    this.#close();
    this.connection.terminate();
  }

  /** Hands the socket to a connection of another protocol, before the first request. */
  protected giveWay(successor: PortConnection, bytes: Uint8Array): void {
    this.isOpen = false;
    this.isGone = true;
    this.login.end();
    this.share.end();
    this.release();
    this.#successor = successor;
    successor.onData(bytes);
  }

  // ── requests in ──

  #pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    while (this.isOpen) {
      if (this.#isBlocked()) {
        this.#isStalled = true;
        this.#waitForWhatBlocks();
        break;
      }
      if (!this.takeRequest()) break;
    }
    this.#isPumping = false;
  }

  /** More has come while requests wait. */
  #keep(): void {
    // By now the requests may take more memory than the replies for which they wait.
    if (this.#isSocketFull) this.tryContinue();
    if (this.#isStalled) this.#gate.kept(this.keptBytes, requestsAheadBytes(this.port.settings));
  }

  #isBlocked(): boolean {
    const { port } = this;
    if (this.isHeldUp || this.replies.openCount >= port.settings.requestsInflightMax) return true;
    if (this.replies.expectedBytes > port.outputPauseBytes && !this.#mayAnswerMore()) return true;
    return port.coordinator.clients.congested || !port.shares.admits(this.share.tenant);
  }

  /** Whether requests that wait take more memory than the replies that the client does not read. */
  #mayAnswerMore(): boolean {
    return this.replies.expectedBytes <= outputBytesBeside(this.keptBytes, this.port.settings);
  }

  /** Answers wake it by themselves. */
  #waitForWhatBlocks(): void {
    const { port } = this;
    if (port.coordinator.clients.congested) port.waitForRelief(this);
    else if (!port.shares.admits(this.share.tenant)) this.share.wait();
  }

  #watchFrame(byteCount: number): void {
    if (this.#isStalled || !this.isOpen || !this.isInsideRequest) this.frameWatch.stop();
    else this.frameWatch.progress(byteCount, this.commandCount);
  }

  #finishIfAllTaken(): void {
    if (!this.#hasAllInput || this.#isStalled || !this.isOpen) return;
    this.inputEnded();
    this.finish();
  }

  // ── replies out ──

  /** Sends as much as the socket and the tenant's share permit. Returns the bytes that are left. */
  #send(): number {
    const before = this.replies.unsentBytes;
    const bytesMax = this.share.sendableBytes(before);
    const outcome = bytesMax === 0 && before > 0 ? "more" : this.sendReplies(bytesMax);
    const left = this.replies.unsentBytes;
    this.port.traffic.sentBytes += before - left;
    if (left < before) this.share.sent(before - left);
    this.#isSocketFull = outcome === "full";
    if (this.#isSocketFull) {
      this.outputWatch.progress(before - left, 0);
      this.#gate.replied(true);
    } else if (this.outputWatch.sinceMs !== 0) {
      this.outputWatch.stop();
      this.#gate.replied(false);
    }
    if (outcome === "more") this.share.wait();
    else if (outcome === "gone") this.cut();
    return left;
  }

  #closeIfDone(): void {
    if (this.unansweredCount > 0 || this.replies.unsentBytes > 0) return;
    this.#close();
    this.connection.shutdown();
  }

  #close(): void {
    this.isOpen = false;
    this.isGone = true;
    this.#gate.end();
    this.frameWatch.stop();
    this.outputWatch.stop();
    this.login.end();
    this.release();
    this.port.memory.forget(this);
    this.share.end();
    this.port.forget(this);
  }
}

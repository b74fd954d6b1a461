/**
 * One request of the binary protocol, made for an HTTP client. Like a connection, it waits while the node is congested
 * and until its tenant has a share of the turn. The session runs in events of the node's clock and never within a
 * promise, so a defect there stops the node as anywhere else. Main thread only.
 */
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import type { EnvelopeError } from "../../../core/errors.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import { NO_REQUEST } from "../../../wire/binary-format.ts";
import type { ErrorReply } from "../../../wire/binary-messages.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import { plainFound } from "../../../wire/found-format.ts";
import type { BinaryRequest } from "../../../wire/binary-request-format.ts";
import type { ConnectionLogin } from "../../access/connection-login.ts";
import type { BinaryPort } from "../../binary/binary-connection.ts";
import { BinarySession } from "../../binary/binary-session.ts";
import { LoginGuard } from "../../binary/login-guard.ts";
import { failure, TOO_MANY_REQUESTS } from "../../binary/replies.ts";
import type { ReplySink } from "../../binary/pending-requests.ts";
import { mayWrite } from "../../binary/rights.ts";
import { LONG_REPLY_BYTES } from "../../port/client-memory.ts";
import type { PortClient } from "../../connection/connection-port.ts";
import { ConnectionShare } from "../../port/connection-share.ts";
import { errorReply } from "../../command-api/texts.ts";
import { FIRST_BUCKET } from "../../port/session.ts";
import type { Pace, TurnTaker } from "../../port/turn-shares.ts";
import { bytesIn } from "../../port/value-bytes.ts";
import type { Exchange } from "../exchange.ts";
import { codeOfDoubt, thrown } from "../http-reply.ts";
import type { LongValues } from "./long-values.ts";

const REQUEST_ID = 1;
/** Costs in the units of connection-share.ts. */
const HTTP_COST = 40;
const ARGUMENTS_PER_OPERATION = 4;

export class SessionCall implements PortClient, ReplySink, TurnTaker {
  /** The client port does not list it. */
  readonly id = 0;
  readonly commandCount = 1;
  /** Credits limit the replies. */
  readonly isFull = false;
  /** The exchange counts a result from its delivery on. */
  readonly readAccount: MemoryAccount;
  readonly #port: BinaryPort;
  readonly #exchange: Exchange;
  readonly #request: BinaryRequest;
  readonly #guard: LoginGuard;
  readonly #session: BinarySession;
  readonly #share: ConnectionShare;
  readonly #replies: BinaryReply[] = [];
  #wake: (() => void) | null = null;
  #state: "waiting" | "running" | "ended" = "waiting";

  constructor(port: BinaryPort, login: ConnectionLogin, exchange: Exchange, request: BinaryRequest) {
    this.readAccount = port.memory.pool.open("passing");
    this.#port = port;
    this.#exchange = exchange;
    this.#request = request;
    this.#guard = new LoginGuard(login);
    this.#session = new BinarySession(port.binary, this, this.#guard);
    this.#session.skipGreeting();
    const tenant = login.tenantName("bucket" in request ? request.bucket : FIRST_BUCKET);
    this.#share = new ConnectionShare(port.intake.shares, this, tenant);
    port.clock.soon(() => this.takeTurn());
  }

  /** The next reply. Rejects with an error reply. */
  async next(): Promise<BinaryReply> {
    if (this.#replies.length === 0) await this.#arrival().promise;
    const reply = this.#replies.shift()!;
    if (reply.type === "error") throw thrown(reply);
    return reply;
  }

  /** Waits for a reply without taking it. */
  async hasReplyWithin(ms: number): Promise<boolean> {
    if (this.#replies.length > 0) return true;
    const { promise, resolve } = this.#arrival();
    const timer = this.#port.clock.after(ms, resolve);
    await promise;
    timer.cancel();
    return this.#replies.length > 0;
  }

  /** Allows one more reply of a stream. */
  grant(): void {
    this.#countResult(0);
    this.#port.clock.soon(() => this.takeTurn());
  }

  end(): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    this.#session.end();
    this.readAccount.close();
    this.#share.end();
    this.#port.forget(this);
  }

  // ── for the caller ──

  loginChanged(): void {
    const objection = this.#isStream && this.#state === "running" ? this.#guard.objection(this.#request) : null;
    if (objection !== null) this.#fail(objection);
  }

  finish(reason: EnvelopeError): void {
    if (this.#request.type === "watch" || this.#request.type === "ledgerWait") this.cancel(reason);
  }

  cancel({ code, message }: EnvelopeError): void {
    if (this.#state === "waiting" || !mayWrite(this.#request)) this.#fail(failure(code, message, "safe"));
    else this.#fail(failure(codeOfDoubt(code), `${message}; it may have been executed`, "unknown"));
  }

  // ── for the port ──

  /** Sends the request, or later a credit. */
  takeTurn(): void {
    if (this.#state === "ended") return;
    const { coordinator, intake, clock } = this.#port;
    if (this.#state === "running") {
      if (!intake.shares.hasShare(this.#share.tenant)) return this.#share.wait();
      return this.#session.handle(NO_REQUEST, { type: "credit", target: REQUEST_ID, credits: 1 }, clock.monotonicMs());
    }
    if (coordinator.clients.congested) return this.#port.intake.waitForRelief(this);
    const { isCounted } = this.#exchange;
    const { tenant } = this.#share;
    if (!(isCounted ? intake.shares.hasShare(tenant) : intake.shares.admits(tenant))) return this.#share.wait();
    const request = this.#request;
    const operationCount = "operations" in request ? request.operations.length : 1;
    this.#share.worked(HTTP_COST + operationCount);
    if (!isCounted && !this.#share.command(operationCount * ARGUMENTS_PER_OPERATION, bytesIn(request))) {
      return this.reply(REQUEST_ID, TOO_MANY_REQUESTS);
    }
    this.#state = "running";
    this.#exchange.isCounted = true;
    this.#exchange.timer.begun(request);
    this.#session.handle(REQUEST_ID, request, clock.monotonicMs());
  }

  tryContinue(): void {
    this.takeTurn();
  }

  flush(): void {}

  // ── from the session ──

  get pace(): Pace {
    return this.#share;
  }

  reply(_id: number, given: BinaryReply): void {
    if (this.#state === "ended") return;
    const reply = given.type === "found" ? plainFound(given) : given;
    const { traffic } = this.#port;
    if (reply.type === "error") traffic.noteError(errorReply(reply.code, ""));
    const byteCount = bytesIn(reply);
    const { longValues } = this.#exchange;
    // Watches share what the node has read.
    if (byteCount > LONG_REPLY_BYTES && reply.type !== "changes") noteAllocated(byteCount);
    this.#share.sent(byteCount);
    const heldBefore = longValues.byteCount;
    const isOwned =
      byteCount === 0 || reply.type === "document" || (reply.type === "page" && !reply.entries.some(isLong));
    const own = isOwned ? reply : copied(reply, longValues);
    this.#countResult(byteCount - (longValues.byteCount - heldBefore));
    this.#deliver(own);
  }

  agreed(): void {}

  /** The port executes reads before it flushes. */
  gathering(): void {
    this.#port.output.flushSoon(this);
  }

  eased(): void {}

  /** The promise resolves with the next reply. */
  #arrival(): PromiseWithResolvers<void> {
    const arrival = Promise.withResolvers<void>();
    this.#wake = arrival.resolve;
    return arrival;
  }

  get #isStream(): boolean {
    return "credits" in this.#request;
  }

  /** A reply of a stream takes the place of the one before. */
  #countResult(byteCount: number): void {
    const exchange = this.#exchange;
    const before = exchange.resultBytes;
    exchange.resultBytes = byteCount + (this.#isStream ? 0 : before);
    exchange.scanBytes = this.#session.scans.heldBytes;
    if (Math.max(before, exchange.resultBytes, exchange.scanBytes) > LONG_REPLY_BYTES) exchange.connection.changed();
  }

  #fail(error: ErrorReply): void {
    if (this.#state === "ended") return;
    this.end();
    this.#deliver(error);
  }

  #deliver(reply: BinaryReply): void {
    this.#exchange.timer.replied(reply, this.#isStream);
    this.#replies.push(reply);
    this.#wake?.();
  }
}

function isLong({ value }: { readonly value: Uint8Array }): boolean {
  return value.length > LONG_REPLY_BYTES;
}

/** The bytes of a reply belong to the session, except those of a scan. Long values become stand-ins. */
function copied<Part>(part: Part, values: LongValues, field = ""): Part {
  if (typeof part !== "object" || part === null) return part;
  if (part instanceof Uint8Array)
    return (field === "value" || field === "previous" ? values.hold(part) : new Uint8Array(part)) as Part;
  if (Array.isArray(part)) return part.map((inner) => copied(inner, values)) as Part;
  return Object.fromEntries(Object.entries(part).map(([name, inner]) => [name, copied(inner, values, name)])) as Part;
}

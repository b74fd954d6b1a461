/**
 * The client behind one REST or gRPC request. It has no operations of its own: it makes requests of the binary protocol
 * (session-call.ts) and calls functions of server/admin/ (admin-call.ts). So rights, rates, limits, audit and error
 * codes are those of the client port. Main thread only.
 */
import type { AuditDetails } from "../../../core/reports/audit-format.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { Waiting } from "../../../core/waiting.ts";
import type { Timer } from "../../../env/clock.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import type { BinaryRequest } from "../../../wire/binary-request-format.ts";
import type { Identity } from "../../access/access.ts";
import { ConnectionLogin } from "../../access/connection-login.ts";
import { NOT_RECORDED, type RecordedAct } from "../../access/audit-log.ts";
import type { LoginActor } from "../../admin/login-actor.ts";
import type { ClientPort } from "../../client-port.ts";
import { AdminCall, type AdminWork } from "./admin-call.ts";
import { CommandCall, type TypedCommand } from "./command-call.ts";
import type { CookieSession } from "../login/cookie-sessions.ts";
import type { Exchange } from "../exchange.ts";
import { thrown } from "../http-reply.ts";
import { SessionCall } from "./session-call.ts";
import type { KeyOperation } from "../../../wire/binary-messages.ts";

/** A request or function under way. */
interface OpenCall {
  loginChanged?(): void;
  /** Ends the call if it would wait without end. */
  finish?(reason: EnvelopeError): void;
  /** Ends the call at once. */
  cancel(reason: EnvelopeError): void;
}

const OVER = new EnvelopeError("CANCELLED", "the request has ended");
const LATE = new EnvelopeError("DEADLINE_EXCEEDED", "the deadline has passed");

export class Caller {
  readonly port: ClientPort;
  readonly exchange: Exchange;
  readonly login: ConnectionLogin;
  /** Null unless the login is by cookie. */
  readonly session: CookieSession | null;
  #identity: Identity | null;
  readonly #calls = new Set<OpenCall>();
  /** The error for all further calls, once the request is ending. */
  #refusal: EnvelopeError | null = null;
  /** Set when the node begins to stop. */
  #stopping: EnvelopeError | null = null;
  #deadline: Timer | null = null;

  constructor(port: ClientPort, exchange: Exchange, identity: Identity | null, session: CookieSession | null) {
    this.port = port;
    this.exchange = exchange;
    this.session = session;
    this.#identity = identity;
    this.login = new ConnectionLogin(port.access, port.clock, {
      remoteAddress: exchange.connection.remoteAddress,
      principalChanged: () => undefined,
      abort: () => exchange.cut(),
    });
    this.login.assume(identity);
    exchange.onGone = (reason) => this.cancel(reason);
  }

  /** Whether the client has gone, the deadline has passed, or the node is stopping. */
  get isEnding(): boolean {
    return this.#refusal !== null || this.#stopping !== null;
  }

  /** The reply to a request. Rejects with its error. */
  async ask(request: BinaryRequest): Promise<BinaryReply> {
    const call = this.open(request);
    try {
      return await call.next();
    } finally {
      this.#calls.delete(call);
      call.end();
    }
  }

  /** Begins a request that has several replies. It ends with the caller. */
  open(request: BinaryRequest): SessionCall {
    checkSizes(request, this.port.settings.keyBytesMax);
    return this.#begin(() => new SessionCall(this.port, this.login, this.exchange, request));
  }

  /** Runs a function of server/admin/ with these arguments. Resolves with its value, or rejects with its error. */
  admin<Args extends unknown[], Value>(
    task: (actor: LoginActor, ...args: Args) => Waiting<Value>,
    ...args: NoInfer<Args>
  ): Promise<Value> {
    return this.adminWith({ shownAs: null, start: (actor) => task(actor, ...args) });
  }

  /** As `admin`, with a choice of the texts that show the call. */
  async adminWith<Value>(work: AdminWork<Value>): Promise<Value> {
    if (work.shownAs !== null) checkSizes(work.shownAs, this.port.settings.keyBytesMax);
    const call = this.#begin(() => new AdminCall(this.port, this.login, this.exchange, work));
    return call.value.finally(() => this.#calls.delete(call));
  }

  /** Runs a command of the client port. Its own errors are in the reply. */
  command(command: TypedCommand): CommandCall["value"] {
    const { remoteAddress } = this.exchange.connection;
    const call = this.#begin(() => new CommandCall(this.port, this.#identity, remoteAddress, command));
    return call.value.finally(() => this.#calls.delete(call));
  }

  /** Runs an act once it is in the audit log. Unlike `admin`, it does not wait while the node is congested. */
  async act<Value>(name: string, run: () => Promise<Value>, details: AuditDetails | null = null): Promise<Value> {
    const act = await new Promise<RecordedAct | null>((resolve) => this.login.record(name, "", resolve, details));
    if (act === null) throw NOT_RECORDED;
    act.begin();
    try {
      const value = await run();
      act.end(null);
      return value;
    } catch (cause) {
      act.end(cause instanceof EnvelopeError ? `${cause.code} ${cause.message}` : "failed");
      throw cause;
    }
  }

  setDeadline(afterMs: number | undefined): void {
    if (afterMs === undefined) return;
    if (afterMs <= 0) this.cancel(LATE);
    else this.#deadline = this.port.clock.after(afterMs, () => this.cancel(LATE));
  }

  // ── for the gate ──

  reviewLogin(isSessionValid: boolean): void {
    if (!isSessionValid) this.#identity = null;
    const before = this.login.principal;
    this.login.assume(this.#identity);
    if (this.login.principal !== before) for (const call of this.#calls) call.loginChanged?.();
  }

  finish(reason: EnvelopeError): void {
    this.#stopping = reason;
    for (const call of this.#calls) call.finish?.(reason);
  }

  cancel(reason: EnvelopeError): void {
    this.#refusal ??= reason;
    for (const call of this.#calls) call.cancel(reason);
    this.#calls.clear();
  }

  end(): void {
    this.#deadline?.cancel();
    this.cancel(OVER);
    this.login.end();
  }

  #begin<Call extends OpenCall>(create: () => Call): Call {
    const refusal = this.#refusal;
    if (refusal !== null) throw thrown({ code: refusal.code, message: refusal.message, retry: "safe" });
    const call = create();
    this.#calls.add(call);
    if (this.#stopping !== null) call.finish?.(this.#stopping);
    return call;
  }
}

// The decoder of the binary protocol limits these sizes. Requests from HTTP bypass it, so they are checked here.

const NAME_LENGTH_MAX = 1024;
const PATH_LENGTH_MAX = 64 * 1024;
const TOKEN_LENGTH_MAX = 1024 * 1024;

/** Throws TOO_LARGE. */
export function checkSizes(request: BinaryRequest, keyBytesMax: number): void {
  if ("bucket" in request) checkNameSize(request.bucket);
  if (request.type === "operation") checkPath(request.operation);
  if (request.type === "batch") {
    for (const operation of request.operations) checkPath(operation);
    for (const bucket of request.buckets ?? []) checkNameSize(bucket);
  }
  if (request.type === "scan") {
    for (const key of [request.prefix, request.lower?.key, request.upper?.key]) check("a key", key, keyBytesMax);
  }
  if ("name" in request) check("the name of an index", request.name, NAME_LENGTH_MAX);
  if ("prefixes" in request) for (const prefix of request.prefixes) check("a prefix", prefix, keyBytesMax);
  if (request.type === "watch") {
    check("a key", request.key, keyBytesMax);
    check("a token", request.since, TOKEN_LENGTH_MAX);
  }
}

export function checkNameSize(bucket: string): void {
  check("the name of a bucket", bucket, NAME_LENGTH_MAX);
}

function checkPath(operation: KeyOperation): void {
  if (operation.type === "getField") check("a path", operation.path, PATH_LENGTH_MAX);
}

function check(what: string, given: string | Uint8Array | null | undefined, lengthMax: number): void {
  if ((given?.length ?? 0) > lengthMax)
    throw new EnvelopeError("TOO_LARGE", `${what} is longer than ${lengthMax} bytes`);
}

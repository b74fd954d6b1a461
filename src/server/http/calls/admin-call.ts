/**
 * One function of server/admin/, run for an HTTP client. Like a command of a connection, it waits while the node is
 * congested and until its tenant has a share of the turn, and it counts against the tenant's rate. The function starts
 * in an event of the node's clock, so a defect there stops the node as anywhere else. Main thread only.
 */
import { EnvelopeError, ERRORS, type ErrorCode } from "../../../core/errors.ts";
import { runCatching, type Waiting } from "../../../core/waiting.ts";
import type { BinaryRequest } from "../../../wire/binary-request-format.ts";
import type { ConnectionLogin } from "../../access/connection-login.ts";
import { type Actor, NotFound } from "../../admin/actor.ts";
import { type ActingClient, errorText, LoginActor } from "../../admin/login-actor.ts";
import { actorOf, failureOf } from "../../binary/bucket-requests.ts";
import { LoginGuard } from "../../binary/login-guard.ts";
import { mayWrite } from "../../binary/rights.ts";
import type { ClientPort } from "../../client-port.ts";
import type { PortClient } from "../../connection/connection-port.ts";
import { ConnectionShare } from "../../port/connection-share.ts";
import { FIRST_BUCKET } from "../../port/session.ts";
import type { TurnTaker } from "../../port/turn-shares.ts";
import type { Exchange } from "../exchange.ts";
import { codeOfDoubt, HttpError, thrown } from "../http-reply.ts";
import { OVER_RATE } from "../../command-api/texts.ts";
import { TOO_MANY_REQUESTS } from "../../binary/replies.ts";

/** The cost in the units of connection-share.ts. */
const CALL_COST = 10;

/** The routes of administration report these codes as more general ones, and released clients expect that. */
const REPORTED_AS: Partial<Record<ErrorCode, ErrorCode>> = {
  SHUTTING_DOWN: "UNAVAILABLE",
  FENCED: "UNAVAILABLE",
  SESSION_GONE: "UNKNOWN_OUTCOME",
  DEADLINE_EXCEEDED: "UNKNOWN_OUTCOME",
  CANCELLED: "UNKNOWN_OUTCOME",
  CORRUPTION: "IO",
  TOO_LARGE: "INVALID_ARGUMENT",
};

/**
 * Released programs know some calls by the texts of the binary protocol, in errors, audit records and metrics. Such a
 * call is `shownAs` a request of that protocol. The others use the texts of RESP.
 */
export type AdminWork<Value> =
  | { readonly shownAs: null; start(actor: LoginActor): Waiting<Value> }
  | { readonly shownAs: BinaryRequest; start(actor: Actor, isAbandoned: () => boolean): Waiting<Value> };

export class AdminCall<Value> implements ActingClient, PortClient, TurnTaker {
  /** The client port does not list it. */
  readonly id = 0;
  /** 1 once the function has started. */
  commandCount = 0;
  isGone = false;
  readonly port: ClientPort;
  readonly login: ConnectionLogin;
  readonly remoteAddress: string;
  readonly share: ConnectionShare;
  readonly #outcome = Promise.withResolvers<Value>();
  readonly value = this.#outcome.promise;
  readonly #exchange: Exchange;
  readonly #work: AdminWork<Value>;

  constructor(port: ClientPort, login: ConnectionLogin, exchange: Exchange, work: AdminWork<Value>) {
    this.port = port;
    this.login = login;
    this.remoteAddress = exchange.connection.remoteAddress;
    this.#exchange = exchange;
    this.#work = work;
    const bucket = work.shownAs !== null && "bucket" in work.shownAs ? work.shownAs.bucket : FIRST_BUCKET;
    this.share = new ConnectionShare(port.intake.shares, this, login.tenantName(bucket));
    port.clock.soon(() => this.takeTurn());
  }

  // ── for the caller ──

  cancel({ code, message }: EnvelopeError): void {
    const { shownAs } = this.#work;
    const isSafe = this.commandCount === 0 || (shownAs !== null && !mayWrite(shownAs));
    const doubt = isSafe || shownAs === null ? "" : "; it may have been executed";
    this.#outcome.reject(
      thrown({ code: isSafe ? code : codeOfDoubt(code), message: message + doubt, retry: isSafe ? "safe" : "unknown" }),
    );
    this.#end();
  }

  // ── for the port ──

  takeTurn(): void {
    if (this.isGone || this.commandCount > 0) return;
    if (this.port.coordinator.clients.congested) return this.port.intake.waitForRelief(this);
    const { shares } = this.port.intake;
    // A request that makes several calls counts once against the rate.
    const { isCounted } = this.#exchange;
    if (!(isCounted ? shares.hasShare(this.share.tenant) : shares.admits(this.share.tenant))) return this.share.wait();
    this.commandCount = 1;
    this.share.worked(CALL_COST);
    if (!isCounted && !this.share.command(0, 0)) return this.#answer(OVER_RATE);
    this.#exchange.isCounted = true;
    runCatching(this.#start(), (outcome) => this.#answer(outcome));
  }

  tryContinue(): void {
    this.takeTurn();
  }

  *#start(): Waiting<Value> {
    const work = this.#work;
    if (work.shownAs === null) return yield* work.start(new LoginActor(this, FIRST_BUCKET));
    this.#exchange.timer.begun(work.shownAs);
    const guard = new LoginGuard(this.login);
    const call = { coordinator: this.port.coordinator, guard, pace: this.share, isAnswered: () => this.isGone };
    return yield* work.start(actorOf(call, work.shownAs), call.isAnswered);
  }

  #shown(error: EnvelopeError): HttpError {
    const { shownAs } = this.#work;
    if (shownAs !== null) return thrown(error === OVER_RATE ? TOO_MANY_REQUESTS : failureOf(shownAs, error));
    const code = REPORTED_AS[error.code] ?? error.code;
    return new HttpError(error instanceof NotFound ? 404 : ERRORS[code].http, code, error.message);
  }

  #answer(outcome: Value | EnvelopeError): void {
    if (outcome instanceof EnvelopeError) {
      this.port.traffic.noteError(errorText(outcome));
      this.#outcome.reject(this.#shown(outcome));
    } else this.#outcome.resolve(outcome);
    this.#end();
  }

  #end(): void {
    if (this.isGone) return;
    this.isGone = true;
    this.share.end();
    this.port.forget(this);
  }
}

/**
 * One function of server/admin/, run for an HTTP client. Like a command of a connection, it waits while the node is
 * congested and until its tenant has a share of the turn, and it counts against the tenant's rate. The function starts
 * in an event of the node's clock, so a defect there stops the node as anywhere else. Main thread only.
 */
import { EnvelopeError, ERRORS, type ErrorCode } from "../../../core/errors.ts";
import type { ConnectionLogin } from "../../access/connection-login.ts";
import { type Done, NotFound } from "../../admin/actor.ts";
import { type ActingClient, errorText, LoginActor } from "../../admin/login-actor.ts";
import type { ClientPort } from "../../client-port.ts";
import type { PortClient } from "../../connection/connection-port.ts";
import { ConnectionShare } from "../../port/connection-share.ts";
import { FIRST_BUCKET } from "../../port/session.ts";
import type { TurnTaker } from "../../port/turn-shares.ts";
import { HttpError, thrown } from "../http-reply.ts";
import { OVER_RATE } from "../../command/texts.ts";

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
  readonly #run: (actor: LoginActor, done: Done<Value>) => void;

  constructor(
    port: ClientPort,
    login: ConnectionLogin,
    remoteAddress: string,
    run: (actor: LoginActor, done: Done<Value>) => void,
  ) {
    this.port = port;
    this.login = login;
    this.remoteAddress = remoteAddress;
    this.#run = run;
    this.share = new ConnectionShare(port.shares, this, login.tenantName(FIRST_BUCKET));
    port.clock.soon(() => this.takeTurn());
  }

  // ── for the caller ──

  finish(reason: EnvelopeError): void {
    if (this.commandCount === 0) this.cancel(reason);
  }

  cancel({ code, message }: EnvelopeError): void {
    this.#outcome.reject(thrown({ code, message, retry: this.commandCount === 0 ? "safe" : "unknown" }));
    this.#end();
  }

  // ── for the port ──

  takeTurn(): void {
    if (this.isGone || this.commandCount > 0) return;
    if (this.port.coordinator.clients.congested) return this.port.waitForRelief(this);
    if (!this.port.shares.admits(this.share.tenant)) return this.share.wait();
    this.commandCount = 1;
    this.share.worked(CALL_COST);
    if (this.share.command(0, 0)) this.#run(new LoginActor(this, FIRST_BUCKET), (outcome) => this.#answer(outcome));
    else this.#answer(OVER_RATE);
  }

  tryContinue(): void {
    this.takeTurn();
  }

  flush(): void {}

  #answer(outcome: Value | EnvelopeError): void {
    if (outcome instanceof EnvelopeError) {
      this.port.traffic.noteError(errorText(outcome));
      const code = REPORTED_AS[outcome.code] ?? outcome.code;
      this.#outcome.reject(new HttpError(outcome instanceof NotFound ? 404 : ERRORS[code].http, code, outcome.message));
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

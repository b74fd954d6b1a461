/**
 * The actors of RESP, REST and gRPC, and the calls from RESP commands. All three protocols use RESP's texts in refusals
 * and in the audit log. Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { EnvelopeError, ERRORS } from "../../core/errors.ts";
import { runCatching, type Waiting } from "../../core/waiting.ts";
import type { Access } from "../access/access.ts";
import type { ConnectionLogin } from "../access/connection-login.ts";
import type { Principal } from "../access/principal.ts";
import { type RecordedAct, UNRECORDED } from "../access/audit-log.ts";
import type { Pace } from "../port/turn-shares.ts";
import { type Actor, InUse, type Task } from "./actor.ts";
import type { ConnectedClient } from "../command-api/command-client.ts";
import { type ReplyValue, replyLater, status } from "../command-api/replies.ts";
import { HARMLESS_NAME } from "../access/act-details.ts";
import { denial, FORBIDDEN_BUCKET } from "../command-api/texts.ts";

/** A RESP connection, or one call over HTTP. */
export interface ActingClient {
  readonly port: { readonly coordinator: Coordinator; readonly access: Access };
  readonly login: ConnectionLogin;
  readonly remoteAddress: string;
  readonly share: Pace;
  readonly isGone: boolean;
}

const CLIENT_GONE = new EnvelopeError("CANCELLED", "not done, for the client had gone");

export class LoginActor implements Actor {
  readonly client: ActingClient;
  readonly coordinator: Coordinator;
  readonly access: Access;
  readonly pace: Pace;
  readonly #bucket: string;

  /** `bucket` is the client's selected bucket, which its audit records name. */
  constructor(client: ActingClient, bucket: string) {
    this.client = client;
    this.coordinator = client.port.coordinator;
    this.access = client.port.access;
    this.pace = client.share;
    this.#bucket = bucket;
  }

  get principal(): Principal {
    return this.client.login.principal;
  }

  refuse(task: Task): EnvelopeError {
    const { login } = this.client;
    login.refused(task.isAct ? actName(task) : task.command, task.bucket ?? this.#bucket, "command");
    if (login.isUnauthenticated) return new EnvelopeError("UNAUTHENTICATED", "Authentication required.");
    return new EnvelopeError("FORBIDDEN", denial(login.principal.name, "command", task.command));
  }

  record(task: Task, next: (act: RecordedAct | EnvelopeError | null) => void): void {
    const recorded = (act: RecordedAct | null): void => {
      if (!this.client.isGone) return next(act);
      act?.abandon();
      next(CLIENT_GONE);
    };
    this.client.login.record(actName(task), task.bucket ?? this.#bucket, recorded, task.details);
  }

  outcomeOf(error: EnvelopeError): string {
    return errorText(error);
  }
}

/** The error as a RESP reply. */
export function errorText(error: EnvelopeError): string {
  return `${error instanceof InUse ? "ERR" : ERRORS[error.code].word} ${error.message}`;
}

/** Null if the user may select the bucket. A refusal goes to the audit log. */
export function selectionProblem(login: ConnectionLogin, bucket: string): EnvelopeError | null {
  if (login.principal.sees(bucket)) return null;
  login.refused("select", bucket, "command");
  return new EnvelopeError("FORBIDDEN", FORBIDDEN_BUCKET);
}

function actName({ command, target = "" }: Task): string {
  return HARMLESS_NAME.test(target) ? `${command} ${target}` : command;
}

/** The intake records an act before its arguments are parsed, so that malformed acts are in the audit log too. */
class RecordedActor extends LoginActor {
  override record(_task: Task, next: (act: RecordedAct) => void): void {
    next(UNRECORDED);
  }
}

/** The actor of the running command. A command whose row does not mark it as an act needs a plain LoginActor to act. */
export function actorOf(client: ConnectedClient): LoginActor {
  return new RecordedActor(client, client.session.bucket.name);
}

/** Runs the work, and replies with its error or with its value in the given shape (default: OK). */
export function replyOutcome<Value>(
  client: ConnectedClient,
  work: Waiting<Value>,
  shape: (value: Value) => ReplyValue = () => status("OK"),
  textOf = errorText,
): void {
  const answer = replyLater(client);
  runCatching(work, (outcome) =>
    outcome instanceof EnvelopeError ? answer(textOf(outcome), null) : answer(null, shape(outcome)),
  );
}

/** Runs a function of server/admin/ with these arguments, and replies with its outcome. */
export function administer<Args extends unknown[], Value>(
  client: ConnectedClient,
  task: (actor: LoginActor, ...args: Args) => Waiting<Value>,
  args: NoInfer<Args>,
  shape?: (value: NoInfer<Value>) => ReplyValue,
): void {
  replyOutcome(client, task(actorOf(client), ...args), shape);
}

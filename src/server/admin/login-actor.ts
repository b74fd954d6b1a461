/** The actor of RESP, REST and gRPC. All three use RESP's texts in refusals and in the audit log. Main thread only. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { EnvelopeError, ERRORS } from "../../core/errors.ts";
import type { Access } from "../access/access.ts";
import type { ConnectionLogin } from "../access/connection-login.ts";
import type { Principal } from "../access/principal.ts";
import type { RecordedAct } from "../access/recorded-act.ts";
import type { Pace } from "../port/turn-shares.ts";
import { type Actor, InUse, type Task } from "./actor.ts";

/** A RESP connection, or one call over HTTP. */
export interface ActingClient {
  readonly port: { readonly coordinator: Coordinator; readonly access: Access };
  readonly login: ConnectionLogin;
  readonly remoteAddress: string;
  readonly share: Pace;
  readonly isGone: boolean;
}

/** ACL rules for passwords begin with these characters, and a misplaced one must not reach the audit log. */
const HARMLESS_NAME = /^[^<>#]/;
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
    login.refused(task.isAct ? actName(task) : task.command, this.#bucket, "command");
    if (login.isStranger) return new EnvelopeError("UNAUTHENTICATED", "Authentication required.");
    return new EnvelopeError("FORBIDDEN", `this user has no permissions to run the '${task.command}' command`);
  }

  record(task: Task, next: (act: RecordedAct | EnvelopeError | null) => void): void {
    const recorded = (act: RecordedAct | null): void => {
      if (!this.client.isGone) return next(act);
      act?.abandon();
      next(CLIENT_GONE);
    };
    this.client.login.record(actName(task), this.#bucket, recorded, task.details);
  }

  outcomeOf(error: EnvelopeError): string {
    return errorText(error);
  }
}

/** The error as a RESP reply. */
export function errorText(error: EnvelopeError): string {
  return `${error instanceof InUse ? "ERR" : ERRORS[error.code].word} ${error.message}`;
}

function actName({ command, target = "" }: Task): string {
  return HARMLESS_NAME.test(target) ? `${command} ${target}` : command;
}

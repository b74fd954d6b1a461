/**
 * Identifies a client of the binary protocol and checks its rights, for each request before its execution. Main thread
 * only.
 */
import type { Credentials, ErrorReply } from "../../wire/binary-messages.ts";
import type { BinaryRequest } from "../../wire/binary-request-format.ts";
import { UNRECORDED } from "../access/audit-log.ts";
import type { ConnectionLogin } from "../access/connection-login.ts";
import { ANYBODY, type Principal } from "../access/principal.ts";
import { failure } from "./replies.ts";

export const FORBIDDEN = failure("FORBIDDEN", "this user has no right to do that");

export interface Guard {
  /** `done` gets the reason of a refusal, or null, during the call or later. */
  admit(credentials: Credentials | null, done: (problem: ErrorReply | null) => void): void;
  /** Null if the request is permitted. */
  objection(request: BinaryRequest): ErrorReply | null;
  /** Writes the refusal of a request to the audit log, and returns its reply, which names `rights`. */
  refuse(name: string, bucket: string, rights: number): ErrorReply;
  readonly principal: Principal;
  mayLock(bucket: string, key: Uint8Array): boolean;
  /** `done` gets the act when it is in the audit log; null if that failed, and then it must not be executed. */
  readonly record: ConnectionLogin["record"];
  /** The client has used a session that does not exist, has ended, or belongs to another user. */
  missedSession(): void;
  /** The owner of the sessions that the client opens and uses. */
  readonly sessionOwner: string;
}

/** For a client in this process: its owner can access the files anyway. */
export const OWN_PROCESS: Guard = {
  admit: (_credentials, done) => done(null),
  objection: () => null,
  refuse: () => FORBIDDEN,
  principal: ANYBODY,
  mayLock: () => true,
  record: (_act, _bucket, done) => done(UNRECORDED),
  missedSession: () => undefined,
  sessionOwner: "",
};

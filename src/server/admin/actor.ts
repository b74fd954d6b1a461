/**
 * The common steps of administration. A function describes its task and passes its work to `perform`, which checks the
 * right and writes the audit log. Each protocol supplies an `Actor`. Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { AuditDetails } from "../../core/reports/audit-format.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { awaited, type Waiting } from "../../core/waiting.ts";
import { Right } from "../../record/system/access-format.ts";
import type { Principal } from "../access/principal.ts";
import { NOT_RECORDED, type RecordedAct } from "../access/audit-log.ts";
import { ADMIN_RIGHTS, type AdminOperation, meets } from "../command-api/command-rights.ts";
import type { Pace } from "../port/turn-shares.ts";

/** An argument, or the reason why it could not be parsed. That error comes after those about rights and existence. */
export type Parsed<Value> = Value | EnvelopeError;

export interface Task {
  /** The name in the audit log and in refusals, such as "user|add". */
  readonly command: string;
  /** The name of the bucket, user, role or member. Never a secret. */
  readonly target?: string;
  /** The bucket in the audit record, if it is not the one that the client has selected. */
  readonly bucket?: string;
  readonly permits: (principal: Principal) => boolean;
  /** The bits of `Right` that a refusal names. */
  readonly rights?: number;
  /** An act changes the node or the cluster. It runs only after its record is in the audit log. */
  readonly isAct: boolean;
  readonly details?: AuditDetails | null;
}

/** The client that asks for a task. */
export interface Actor {
  readonly coordinator: Coordinator;
  /** The present rights, which can change while a task waits. */
  readonly principal: Principal;
  /** The tenant that pays for long work; null: none. */
  readonly pace: Pace | null;
  /** Writes a refusal to the audit log, and returns the error in the words of the protocol. */
  refuse(task: Task): EnvelopeError;
  /** Writes the record of an act. `next` gets null if that failed, and an error if the client has gone. */
  record(task: Task, next: (act: RecordedAct | EnvelopeError | null) => void): void;
  /** How the audit log shows that an act failed with this error. */
  outcomeOf(error: EnvelopeError): string;
}

/** Runs `work` if the actor has the right. For an act, the audit log gets the request before and the outcome after. */
export function* perform<Value>(actor: Actor, task: Task, work: () => Waiting<Value>): Waiting<Value> {
  checkRight(actor, task);
  if (!task.isAct) return yield* work();
  const record = yield* awaited<RecordedAct | EnvelopeError | null>((done) => actor.record(task, done));
  if (record === null || record instanceof EnvelopeError) throw record ?? NOT_RECORDED;
  record.begin();
  try {
    // The rights may have changed while the record was written.
    checkRight(actor, task);
    const value = yield* work();
    record.end(null);
    return value;
  } catch (cause) {
    if (cause instanceof EnvelopeError) record.end(actor.outcomeOf(cause));
    throw cause;
  }
}

/** As `perform`, for a query that the node answers from its memory. */
// biome-ignore lint/correctness/useYield: the ports run all operations in the same way
export function* inquire<Value>(actor: Actor, task: Task, answer: () => Value): Waiting<Value> {
  checkRight(actor, task);
  return answer();
}

export function checkRight(actor: Actor, task: Task): void {
  if (!task.permits(actor.principal)) throw actor.refuse(task);
}

/** A task that changes nothing. `subject` is the bucket or user on which it needs its right. */
export function query(command: AdminOperation, subject = ""): Task {
  const need = ADMIN_RIGHTS[command];
  const rights = "rights" in need ? need.rights : 0;
  return { command, permits: (principal) => meets(principal, need, subject), rights, isAct: false };
}

export function act(command: AdminOperation, target = "", details: AuditDetails | null = null): Task {
  return { ...query(command, target), target, isAct: true, details };
}

export function isOperator(principal: Principal): boolean {
  return principal.mayEverywhere(Right.cluster);
}

export function isLoggedIn(principal: Principal): boolean {
  return principal.isLoggedIn;
}

/** The user or role does not exist. No code says so; HTTP answers with status 404. */
export class NotFound extends EnvelopeError {
  constructor(message: string) {
    super("INVALID_ARGUMENT", message);
  }
}

/** The name is taken, or the role is in use. RESP shows this conflict with the word ERR. */
export class InUse extends EnvelopeError {
  constructor(message: string) {
    super("CONFLICT", message);
  }
}

/**
 * The common steps of administration. A function describes its task and passes its work to `perform`, which checks the
 * right and writes the audit log. Each protocol supplies an `Actor`. The functions use callbacks, so they run in events
 * of the node's clock and in the simulators. Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Waiter } from "../../cluster/api/request.ts";
import type { AuditDetails } from "../../core/reports/audit-format.ts";
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import { Right } from "../../record/system/access-format.ts";
import type { Result } from "../../record/result.ts";
import type { Principal } from "../access/principal.ts";
import { NOT_RECORDED, type RecordedAct } from "../access/audit-log.ts";
import type { Pace } from "../port/turn-shares.ts";

/** Called once with the value or the error, during the call or later. */
export type Done<Value = null> = (outcome: Value | EnvelopeError) => void;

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
export function perform<Value>(actor: Actor, task: Task, done: Done<Value>, work: (done: Done<Value>) => void): void {
  if (!task.permits(actor.principal)) return done(actor.refuse(task));
  if (!task.isAct) return work(done);
  actor.record(task, (act) => {
    if (act === null || act instanceof EnvelopeError) return done(act ?? NOT_RECORDED);
    act.begin();
    const end: Done<Value> = (outcome) => {
      act.end(outcome instanceof EnvelopeError ? actor.outcomeOf(outcome) : null);
      done(outcome);
    };
    // The rights may have changed while the record was written.
    if (task.permits(actor.principal)) work(end);
    else end(actor.refuse(task));
  });
}

/** An act that needs the right `cluster`. */
export function operatorAct(command: string, target = "", details: AuditDetails | null = null): Task {
  return { command, target, permits: isOperator, isAct: true, details };
}

/** A question that needs the right `cluster`. */
export function operatorQuery(command: string): Task {
  return { command, permits: isOperator, isAct: false };
}

/** A question that needs any right in a bucket. */
export function bucketQuery(command: string, bucket: string): Task {
  return { command, permits: (principal) => principal.sees(bucket), isAct: false };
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

export function failureOf(result: Result | null): EnvelopeError | null {
  return result?.kind === "error" ? new EnvelopeError(result.code, result.message) : null;
}

/** Passes the error of one result to `done`. The code `accepted` counts as success. */
export function waiterFor(done: Done, accepted: ErrorCode | null = null): Waiter {
  return {
    resolve: (_tag, result) => done(result.kind === "error" && result.code === accepted ? null : failureOf(result)),
  };
}

/** Passes an error on to `done` as it is, and a value in another shape. */
export function shaping<Value, Shaped>(done: Done<Shaped>, shape: (value: Value) => Shaped): Done<Value> {
  return (outcome) => done(outcome instanceof EnvelopeError ? outcome : shape(outcome));
}

/** Runs `step` for one item after another, and stops at the first error. */
export function inSequence<Item>(items: readonly Item[], step: (item: Item, next: Done) => void, done: Done): void {
  let index = 0;
  const next: Done = (error) => (error !== null || index === items.length ? done(error) : step(items[index++]!, next));
  next(null);
}

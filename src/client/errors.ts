/**
 * One class for each stable code (core/errors.ts), so that `catch` can distinguish errors by `instanceof` as well as by
 * `code`. The table at the end must list every code, or this file does not compile. Errors of the server and of the
 * client have the same classes.
 */
import { EnvelopeError, type ErrorCode, type Retry } from "../core/errors.ts";
import { parseIfJson } from "../core/text/exact-json.ts";
import type { StepResult } from "./database.ts";
import type { SchemaIssue } from "./standard-schema.ts";

// biome-ignore lint/performance/noBarrelFile: programs catch the class that all others extend
export { type DamagePlace, EnvelopeError, type ErrorCode, type Retry } from "../core/errors.ts";
export { ProofError } from "../proofs/proof.ts";

interface CodedError<Code extends ErrorCode> extends EnvelopeError {
  readonly code: Code;
}

/** A class for errors of one code. `retry` may be more precise than the code, for example if nothing was executed. */
function withCode<Code extends ErrorCode>(
  code: Code,
): new (
  message: string,
  retry?: Retry,
  cause?: unknown,
) => CodedError<Code> {
  return class extends EnvelopeError {
    override readonly name: string;
    override readonly code: Code = code;
    readonly #retry: Retry;

    constructor(message: string, retry?: Retry, cause?: unknown) {
      super(code, message);
      this.name = new.target.name;
      this.#retry = retry ?? super.retry;
      if (cause !== undefined) this.cause = cause;
    }

    override get retry(): Retry {
      return this.#retry;
    }
  };
}

export class CorruptionError extends withCode("CORRUPTION") {}
export class IoError extends withCode("IO") {}
export class DiskFullError extends withCode("DISKFULL") {}
export class UnavailableError extends withCode("UNAVAILABLE") {}
export class OverloadedError extends withCode("OVERLOADED") {}
export class UnknownOutcomeError extends withCode("UNKNOWN_OUTCOME") {}
export class ShuttingDownError extends withCode("SHUTTING_DOWN") {}
export class FencedError extends withCode("FENCED") {}
export class InvalidArgumentError extends withCode("INVALID_ARGUMENT") {
  /** The key, if the bucket's codec or schema cannot read a stored value. */
  declare readonly key?: string;
  declare readonly keyBytes?: Uint8Array;
}
export class TooLargeError extends withCode("TOO_LARGE") {}
export class NoBucketError extends withCode("NO_BUCKET") {}
export class BucketExistsError extends withCode("BUCKET_EXISTS") {}
export class NotAnIntegerError extends withCode("NOT_AN_INTEGER") {}
export class OverflowError extends withCode("OVERFLOW") {}
export class NotJsonError extends withCode("NOT_JSON") {
  /** The key, if the bucket's codec cannot read a stored value. */
  declare readonly key?: string;
  declare readonly keyBytes?: Uint8Array;
}
export class ProtocolError extends withCode("PROTOCOL") {}
export class ConfigError extends withCode("CONFIG") {}
export class DirectoryInUseError extends withCode("DIRECTORY_IN_USE") {}
export class ForeignDirectoryError extends withCode("FOREIGN_DIRECTORY") {}
export class NewerFormatError extends withCode("NEWER_FORMAT") {}
export class MissingFileError extends withCode("MISSING_FILE") {}
export class HistoryGoneError extends withCode("HISTORY_GONE") {}
export class SessionGoneError extends withCode("SESSION_GONE") {}
export class MemberExistsError extends withCode("MEMBER_EXISTS") {}
export class NoMemberError extends withCode("NO_MEMBER") {}
export class NoQuorumError extends withCode("NO_QUORUM") {}
export class UnauthenticatedError extends withCode("UNAUTHENTICATED") {}
export class BadCredentialsError extends withCode("BAD_CREDENTIALS") {}
export class ForbiddenError extends withCode("FORBIDDEN") {}
export class RateLimitedError extends withCode("RATE_LIMITED") {}
export class QuotaExceededError extends withCode("QUOTA_EXCEEDED") {}
export class CrossShardError extends withCode("CROSS_SHARD") {}

/** A condition of a write does not hold. */
export class ConflictError extends withCode("CONFLICT") {
  /** The key of the condition; null if unknown. */
  readonly key: string | null;
  /** The position in the batch, from 0; null outside of a batch. */
  readonly step: number | null;

  constructor(message: string, retry?: Retry, cause?: unknown, key: string | null = null, step: number | null = null) {
    super(message, retry, cause);
    this.key = key;
    this.step = step;
  }
}

/** The key holds another type, such as a hash where a string was expected. Nothing was done. */
export class WrongTypeError extends withCode("WRONGTYPE") {}

/** The write would change, delete or expire a record of a ledger. Nothing was done. */
export class AppendOnlyError extends withCode("APPEND_ONLY") {}

/** Another key has the same values in a unique index. Nothing was done. */
export class DuplicateError extends withCode("DUPLICATE") {
  /** The name of the index, which is cut after 64 characters, and the names of its fields. */
  readonly index: string;
  readonly fields: readonly string[];

  constructor(message: string, retry?: Retry, cause?: unknown) {
    super(message, retry, cause);
    const [, fields, index = '""'] = /has the same (.*?) in the unique index ("(?:[^"\\]|\\.)*")/s.exec(message) ?? [];
    this.index = String(parseIfJson(index));
    this.fields = fields?.split(", ") ?? [];
  }
}

export class NoIndexError extends withCode("NO_INDEX") {}
/** The JSON Schema that the server has for the bucket refuses a value. Nothing was done. */
export class SchemaViolationError extends withCode("SCHEMA_VIOLATION") {}
export class DeadlockError extends withCode("DEADLOCK") {}
export class AbortedError extends withCode("ABORTED") {}
export class NotAFloatError extends withCode("NOT_A_FLOAT") {}
export class NoKeyError extends withCode("NO_KEY") {}
export class DeadlineExceededError extends withCode("DEADLINE_EXCEEDED") {}
export class CancelledError extends withCode("CANCELLED") {}

/** A step of a batch that is not atomic has failed. The error has the class and the code of that failure. */
export interface BatchError extends EnvelopeError {
  /** The result of every step, in order. The steps that are done stay done. */
  readonly results: readonly StepResult[];
}

/** The bucket's schema rejects a value that was written or read. */
export class SchemaError extends InvalidArgumentError {
  readonly issues: readonly SchemaIssue[];

  constructor(message: string, issues: readonly SchemaIssue[]) {
    super(message);
    this.issues = issues;
  }
}

/** The lease of a job has ended, or the job was removed. Its worker can no longer finish it. */
export class LeaseLostError extends AbortedError {
  constructor(message: string) {
    super(message, "never");
  }
}

/** The handler of a job throws this to make the job fail without further attempts. */
export class PermanentJobError extends Error {
  override readonly name: string = "PermanentJobError";
}

type ErrorClass = new (message: string, retry?: Retry, cause?: unknown) => EnvelopeError;

const CLASSES: Readonly<Record<ErrorCode, ErrorClass>> = {
  CORRUPTION: CorruptionError,
  IO: IoError,
  DISKFULL: DiskFullError,
  UNAVAILABLE: UnavailableError,
  OVERLOADED: OverloadedError,
  UNKNOWN_OUTCOME: UnknownOutcomeError,
  SHUTTING_DOWN: ShuttingDownError,
  FENCED: FencedError,
  INVALID_ARGUMENT: InvalidArgumentError,
  TOO_LARGE: TooLargeError,
  NO_BUCKET: NoBucketError,
  BUCKET_EXISTS: BucketExistsError,
  NOT_AN_INTEGER: NotAnIntegerError,
  OVERFLOW: OverflowError,
  NOT_JSON: NotJsonError,
  PROTOCOL: ProtocolError,
  CONFIG: ConfigError,
  DIRECTORY_IN_USE: DirectoryInUseError,
  FOREIGN_DIRECTORY: ForeignDirectoryError,
  NEWER_FORMAT: NewerFormatError,
  MISSING_FILE: MissingFileError,
  HISTORY_GONE: HistoryGoneError,
  SESSION_GONE: SessionGoneError,
  MEMBER_EXISTS: MemberExistsError,
  NO_MEMBER: NoMemberError,
  NO_QUORUM: NoQuorumError,
  UNAUTHENTICATED: UnauthenticatedError,
  BAD_CREDENTIALS: BadCredentialsError,
  FORBIDDEN: ForbiddenError,
  RATE_LIMITED: RateLimitedError,
  QUOTA_EXCEEDED: QuotaExceededError,
  CROSS_SHARD: CrossShardError,
  CONFLICT: ConflictError,
  DUPLICATE: DuplicateError,
  NO_INDEX: NoIndexError,
  WRONGTYPE: WrongTypeError,
  APPEND_ONLY: AppendOnlyError,
  SCHEMA_VIOLATION: SchemaViolationError,
  DEADLOCK: DeadlockError,
  ABORTED: AbortedError,
  NOT_A_FLOAT: NotAFloatError,
  NO_KEY: NoKeyError,
  DEADLINE_EXCEEDED: DeadlineExceededError,
  CANCELLED: CancelledError,
};

/**
 * A process may have several copies of these classes. Under Vitest, `open` has one and `envelopedb/client` another. So
 * the copies of a class share a symbol, and each accepts the instances of the others. A subclass inherits the symbol,
 * but accepts only its own instances.
 */
function shareInstances(): void {
  const classes = { ...CLASSES, EnvelopeError, SchemaError, LeaseLostError, PermanentJobError };
  for (const [id, errorClass] of Object.entries(classes)) {
    const mark = Symbol.for(`envelopedb.error.${id}`);
    function value(this: unknown, tested: unknown): boolean {
      if (this !== errorClass) return Function.prototype[Symbol.hasInstance].call(this, tested);
      return typeof tested === "object" && tested !== null && mark in tested;
    }
    Object.defineProperty(errorClass.prototype, mark, { value: true });
    Object.defineProperty(errorClass, Symbol.hasInstance, { value, configurable: true, writable: true });
  }
}

// Sharing makes `instanceof` many times slower, and requests use it. So the first copy waits for a second one.
const FIRST_COPY = Symbol.for("envelopedb.errors");
const shareFirstCopy: (() => void) | undefined = Reflect.get(globalThis, FIRST_COPY);
if (shareFirstCopy === undefined) Reflect.defineProperty(globalThis, FIRST_COPY, { value: shareInstances });
else for (const share of [shareFirstCopy, shareInstances]) share();

function newError(code: ErrorCode, message: string, retry?: Retry, cause?: unknown): EnvelopeError {
  // Bun prints these lines above an uncaught error of EnvelopeDB.
  // The message below says what went wrong, and the stack leads to the call in your program.
  return new CLASSES[code](message, retry, cause);
}

/**
 * Creates the error of a code.
 *
 * @deprecated for programs: it is internal to the client. To distinguish errors use `instanceof` or `code`.
 */
export function errorOf(code: ErrorCode, message: string, retry?: Retry, cause?: unknown): EnvelopeError {
  return newError(code, message, retry, cause);
}

/**
 * The closed set of errors that disk, network and callers can cause. A code is part of the interface of every protocol
 * and never changes its meaning. `retry` tells the caller what it may do:
 *
 *   safe     nothing was executed; the same request may be sent again
 *   decide   nothing was executed, because the data is not as the request expects: read it, then decide what to send
 *   unknown  it may have been executed; only an idempotent request may be sent again
 *   never    sending the same request again gives the same error
 */

export type Retry = "safe" | "decide" | "unknown" | "never";

interface ErrorFacts {
  readonly retry: Retry;
  /** The first word of a RESP error. It is Redis's own word where Redis has one that clients handle. */
  readonly word: string;
  /** The default statuses. Clients and proxies retry after 503 and Unavailable, so these need `retry: "safe"`. */
  readonly http: number;
  readonly grpc: string;
}

export const ERRORS = {
  INVALID_ARGUMENT: { retry: "never", word: "ERR", http: 400, grpc: "InvalidArgument" },
  PROTOCOL: { retry: "never", word: "ERR", http: 400, grpc: "InvalidArgument" },
  CONFIG: { retry: "never", word: "ERR", http: 400, grpc: "InvalidArgument" },
  CROSS_SHARD: { retry: "never", word: "CROSSSLOT", http: 400, grpc: "InvalidArgument" },
  UNAUTHENTICATED: { retry: "never", word: "NOAUTH", http: 401, grpc: "Unauthenticated" },
  BAD_CREDENTIALS: { retry: "never", word: "WRONGPASS", http: 401, grpc: "Unauthenticated" },
  FORBIDDEN: { retry: "never", word: "NOPERM", http: 403, grpc: "PermissionDenied" },
  NO_BUCKET: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
  NO_KEY: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
  NO_MEMBER: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
  NO_INDEX: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
  DUPLICATE: { retry: "decide", word: "DUPLICATE", http: 409, grpc: "AlreadyExists" },
  BUCKET_EXISTS: { retry: "never", word: "ERR", http: 409, grpc: "AlreadyExists" },
  MEMBER_EXISTS: { retry: "never", word: "ERR", http: 409, grpc: "AlreadyExists" },
  CONFLICT: { retry: "decide", word: "CONFLICT", http: 409, grpc: "Aborted" },
  WRONGTYPE: { retry: "never", word: "WRONGTYPE", http: 409, grpc: "FailedPrecondition" },
  APPEND_ONLY: { retry: "never", word: "APPENDONLY", http: 409, grpc: "FailedPrecondition" },
  DEADLOCK: { retry: "decide", word: "DEADLOCK", http: 409, grpc: "Aborted" },
  ABORTED: { retry: "decide", word: "ABORTED", http: 409, grpc: "Aborted" },
  HISTORY_GONE: { retry: "never", word: "ERR", http: 410, grpc: "OutOfRange" },
  TOO_LARGE: { retry: "never", word: "ERR", http: 413, grpc: "ResourceExhausted" },
  NOT_AN_INTEGER: { retry: "never", word: "ERR", http: 422, grpc: "FailedPrecondition" },
  NOT_A_FLOAT: { retry: "never", word: "ERR", http: 422, grpc: "FailedPrecondition" },
  NOT_JSON: { retry: "never", word: "NOTJSON", http: 422, grpc: "FailedPrecondition" },
  SCHEMA_VIOLATION: { retry: "never", word: "SCHEMA", http: 422, grpc: "InvalidArgument" },
  OVERFLOW: { retry: "never", word: "ERR", http: 422, grpc: "OutOfRange" },
  RATE_LIMITED: { retry: "safe", word: "RATELIMIT", http: 429, grpc: "ResourceExhausted" },
  CANCELLED: { retry: "unknown", word: "UNKNOWN", http: 499, grpc: "Canceled" },
  CORRUPTION: { retry: "never", word: "IOERR", http: 500, grpc: "DataLoss" },
  MISSING_FILE: { retry: "never", word: "ERR", http: 500, grpc: "DataLoss" },
  IO: { retry: "never", word: "IOERR", http: 500, grpc: "Internal" },
  DIRECTORY_IN_USE: { retry: "never", word: "ERR", http: 500, grpc: "Internal" },
  FOREIGN_DIRECTORY: { retry: "never", word: "ERR", http: 500, grpc: "Internal" },
  NEWER_FORMAT: { retry: "never", word: "ERR", http: 500, grpc: "Internal" },
  UNAVAILABLE: { retry: "safe", word: "TRYAGAIN", http: 503, grpc: "Unavailable" },
  OVERLOADED: { retry: "safe", word: "BUSY", http: 503, grpc: "Unavailable" },
  SHUTTING_DOWN: { retry: "safe", word: "TRYAGAIN", http: 503, grpc: "Unavailable" },
  FENCED: { retry: "safe", word: "TRYAGAIN", http: 503, grpc: "Unavailable" },
  NO_QUORUM: { retry: "safe", word: "NOQUORUM", http: 503, grpc: "Unavailable" },
  UNKNOWN_OUTCOME: { retry: "unknown", word: "UNKNOWN", http: 504, grpc: "Unknown" },
  SESSION_GONE: { retry: "unknown", word: "UNKNOWN", http: 504, grpc: "Unknown" },
  DEADLINE_EXCEEDED: { retry: "unknown", word: "UNKNOWN", http: 504, grpc: "DeadlineExceeded" },
  DISKFULL: { retry: "safe", word: "DISKFULL", http: 507, grpc: "ResourceExhausted" },
  QUOTA_EXCEEDED: { retry: "safe", word: "QUOTA", http: 507, grpc: "ResourceExhausted" },
} as const satisfies Record<string, ErrorFacts>;

export type ErrorCode = keyof typeof ERRORS;

/** Place and kind of a damage. */
export interface DamagePlace {
  readonly file: string;
  readonly offset: number;
  readonly what: string;
}

export class EnvelopeError extends Error {
  override readonly name: string = "EnvelopeError";
  readonly code: ErrorCode;
  /** Only some CORRUPTION errors have a place. */
  readonly place: DamagePlace | null;

  constructor(code: ErrorCode, message: string, place: DamagePlace | null = null) {
    super(message);
    this.code = code;
    this.place = place;
  }

  get retry(): Retry {
    // A program without types may construct an error with any code.
    return ERRORS[this.code]?.retry;
  }
}

/** A setting that did not work this time, for a cause that may pass. A supervisor should start the program again. */
export class TemporaryConfigError extends EnvelopeError {
  constructor(message: string) {
    super("CONFIG", message);
  }
}

/** Whether a call failed for lack of disk space. It may be repeated once there is some. */
export function isDiskFull(failure: unknown): failure is EnvelopeError {
  return failure instanceof EnvelopeError && failure.code === "DISKFULL";
}

/** What the caller may do after an error of this code if it knows nothing else. */
export function retryOf(code: ErrorCode): Retry {
  return ERRORS[code].retry;
}

/** Whether a string from another process is one of our codes. */
export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(ERRORS, code);
}

/** Damage on disk, with its file and byte offset. */
export function corruption(file: string, offset: number, what: string): EnvelopeError {
  return new EnvelopeError("CORRUPTION", `${what} in ${file} at offset ${offset}`, { file, offset, what });
}

/** Whether a proposed write with this error may have taken effect. Damage may have refused it on one replica only. */
export function mayHaveRun(code: ErrorCode): boolean {
  return ERRORS[code].retry === "unknown" || code === "IO" || code === "CORRUPTION";
}

/** Returns the EnvelopeError that `work` throws, instead of its value. Any other error is a defect and is rethrown. */
export function caught<Value>(work: () => Value): Value | EnvelopeError {
  try {
    return work();
  } catch (cause) {
    if (cause instanceof EnvelopeError) return cause;
    throw cause;
  }
}

export function invalidArgument(message: string): EnvelopeError {
  return new EnvelopeError("INVALID_ARGUMENT", message);
}

/** The message of whatever was thrown. */
export function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}

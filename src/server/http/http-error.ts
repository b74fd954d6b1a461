/** Errors on the HTTP port: their one shape, and the HTTP and gRPC status of each code. */
import { z } from "zod";
import { EnvelopeError, type ErrorCode, type Retry, retryOf } from "../../core/errors.ts";
import type { ErrorReply } from "../../wire/binary-messages.ts";
import { type HttpReply, jsonReply, type ReplyHeaders } from "./http-reply.ts";

/** Clients and proxies repeat a request after 503 and Unavailable, so no code with an unknown outcome may have these. */
export const STATUSES = {
  INVALID_ARGUMENT: [400, "InvalidArgument"],
  PROTOCOL: [400, "InvalidArgument"],
  CONFIG: [400, "InvalidArgument"],
  CROSS_SHARD: [400, "InvalidArgument"],
  UNAUTHENTICATED: [401, "Unauthenticated"],
  BAD_CREDENTIALS: [401, "Unauthenticated"],
  FORBIDDEN: [403, "PermissionDenied"],
  NO_BUCKET: [404, "NotFound"],
  NO_KEY: [404, "NotFound"],
  NO_MEMBER: [404, "NotFound"],
  BUCKET_EXISTS: [409, "AlreadyExists"],
  MEMBER_EXISTS: [409, "AlreadyExists"],
  CONFLICT: [409, "Aborted"],
  DEADLOCK: [409, "Aborted"],
  ABORTED: [409, "Aborted"],
  HISTORY_GONE: [410, "OutOfRange"],
  TOO_LARGE: [413, "ResourceExhausted"],
  NOT_AN_INTEGER: [422, "FailedPrecondition"],
  NOT_A_FLOAT: [422, "FailedPrecondition"],
  NOT_JSON: [422, "FailedPrecondition"],
  OVERFLOW: [422, "OutOfRange"],
  RATE_LIMITED: [429, "ResourceExhausted"],
  CANCELLED: [499, "Canceled"],
  CORRUPTION: [500, "DataLoss"],
  MISSING_FILE: [500, "DataLoss"],
  IO: [500, "Internal"],
  DIRECTORY_IN_USE: [500, "Internal"],
  FOREIGN_DIRECTORY: [500, "Internal"],
  NEWER_FORMAT: [500, "Internal"],
  UNAVAILABLE: [503, "Unavailable"],
  OVERLOADED: [503, "Unavailable"],
  SHUTTING_DOWN: [503, "Unavailable"],
  FENCED: [503, "Unavailable"],
  NO_QUORUM: [503, "Unavailable"],
  UNKNOWN_OUTCOME: [504, "Unknown"],
  SESSION_GONE: [504, "Unknown"],
  DEADLINE_EXCEEDED: [504, "DeadlineExceeded"],
  DISKFULL: [507, "ResourceExhausted"],
  QUOTA_EXCEEDED: [507, "ResourceExhausted"],
} as const satisfies Record<ErrorCode, readonly [http: number, grpc: string]>;

export const ERROR = z
  .object({
    code: z.string().describe("Stable, and the same in every protocol, such as NO_KEY."),
    message: z.string(),
    retry: z
      .enum(["safe", "decide", "unknown", "never"])
      .describe(
        "safe: not executed; decide: read again first; unknown: may have been executed; never: would fail again.",
      ),
  })
  .meta({ id: "Error" });

/** An error whose status, headers or advice to retry are more precise than those of its code. */
export class HttpError extends EnvelopeError {
  readonly status: number;
  readonly headers: ReplyHeaders;
  readonly #retry: Retry;

  constructor(status: number, code: ErrorCode, message: string, more: { headers?: ReplyHeaders; retry?: Retry } = {}) {
    super(code, message);
    this.status = status;
    this.headers = more.headers ?? {};
    this.#retry = more.retry ?? retryOf(code);
  }

  override get retry(): Retry {
    return this.#retry;
  }
}

export function badRequest(message: string): HttpError {
  return new HttpError(400, "INVALID_ARGUMENT", message);
}

export function thrown({ code, message, retry }: Omit<ErrorReply, "type">): HttpError {
  return new HttpError(STATUSES[code][0], code, message, { retry });
}

export function errorJson({ code, message, retry }: Omit<ErrorReply, "type">): { error: z.infer<typeof ERROR> } {
  return { error: { code, message, retry } };
}

export function errorResponse(error: EnvelopeError): HttpReply {
  const { status, headers } = error instanceof HttpError ? error : thrown(error);
  const wait = status === 429 || status === 503 ? { "retry-after": "1" } : {};
  const challenge = status === 401 ? { "www-authenticate": "Bearer" } : {};
  return jsonReply(status, errorJson(error), { ...wait, ...challenge, ...headers });
}

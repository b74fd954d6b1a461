/** Errors on the HTTP port and their JSON form. core/errors.ts has the default status of each code. */
import { z } from "zod";
import { EnvelopeError, ERRORS, type ErrorCode, type Retry, retryOf } from "../../core/errors.ts";
import type { ErrorReply } from "../../wire/binary-messages.ts";
import { type HttpReply, jsonReply, type ReplyHeaders } from "./http-reply.ts";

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
  return new HttpError(ERRORS[code].http, code, message, { retry });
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

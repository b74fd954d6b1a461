/** Replies to HTTP requests before they are sent: values, errors and streams. */
import { visibleJson } from "../../core/text/visible-text.ts";
import { z } from "zod";
import { EnvelopeError, type ErrorCode, ERRORS, type Retry, retryOf } from "../../core/errors.ts";
import type { ErrorReply } from "../../wire/binary-messages.ts";

/** Names are in lower case. */
export type ReplyHeaders = Readonly<Record<string, string>>;
/** Text and bytes may have stand-ins of long values (long-values.ts). In a list of pieces they are replaced already. */
export type ReplyChunk = string | Uint8Array | Uint8Array[];
export type ReplyBody = string | Uint8Array | AsyncIterable<ReplyChunk>;

export const LINES_TYPE = "application/x-ndjson";

/** Escaping is slow, and longer documents are read by programs. */
const ESCAPED_LENGTH_MAX = 256 * 1024;

export class HttpReply {
  readonly status: number;
  readonly headers: ReplyHeaders;
  /** An iterable is asked for the next piece when the client has taken the last one. */
  readonly body: ReplyBody;
  /** Called after an iterable body has ended. */
  readonly trailers: (() => ReplyHeaders) | null;

  constructor(status: number, headers: ReplyHeaders = {}, body: ReplyBody = "", trailers?: () => ReplyHeaders) {
    this.status = status;
    this.headers = headers;
    this.body = body;
    this.trailers = trailers ?? null;
  }
}

export function jsonReply(status: number, value: unknown, headers: ReplyHeaders = {}): HttpReply {
  return new HttpReply(status, { "content-type": "application/json;charset=utf-8", ...headers }, jsonText(value));
}

/** One line of JSON. Invisible and bidirectional characters are escaped, because it may end up in a terminal. */
export function jsonText(value: unknown): string {
  const json = JSON.stringify(value);
  return json.length <= ESCAPED_LENGTH_MAX && /[^ -~]/.test(json) ? visibleJson(json) : json;
}

// Errors on the HTTP port and their JSON form. core/errors.ts has the default status of each code.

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

/**
 * Waits for the first piece, so that a refusal gets its status. After that the status has left, and an error becomes
 * the last piece, made of its JSON by `lastPiece`.
 */
export async function streamedReply(
  type: string,
  pieces: AsyncGenerator<string>,
  lastPiece: (json: string) => string,
): Promise<HttpReply> {
  const first = await pieces.next();
  async function* body(): AsyncGenerator<string> {
    try {
      if (first.done !== true) yield first.value;
      yield* pieces;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      yield lastPiece(jsonText(errorJson(cause)));
    }
  }
  // The second header keeps nginx from collecting the stream.
  return new HttpReply(200, { "content-type": type, "x-accel-buffering": "no" }, body());
}

/** The code for a cancelled call that may have been executed. Clients take SHUTTING_DOWN for "not executed". */
export function codeOfDoubt(code: ErrorCode): ErrorCode {
  return code === "SHUTTING_DOWN" ? "UNKNOWN_OUTCOME" : code;
}

/** The answer to an HTTP request, before it is sent. */
import { visibleJson } from "../../core/text/visible-text.ts";

/** Names are in lower case. */
export type ReplyHeaders = Readonly<Record<string, string>>;
/** Text and bytes may have stand-ins of long values (long-values.ts). In a list of pieces they are replaced already. */
export type ReplyChunk = string | Uint8Array | Uint8Array[];
export type ReplyBody = string | Uint8Array | AsyncIterable<ReplyChunk>;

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

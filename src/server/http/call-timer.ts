/**
 * Times one REST or gRPC call, from its head to the end of its reply; a stream only up to its first part. A call on
 * data counts under the name of its operation, as in the binary protocol, and any other under its route. Main thread
 * only.
 */
import type { IncomingHttpHeaders } from "node:http";
import { ANSWERING, type AnswerTimes } from "../../cluster/api/answer-times.ts";
import { parseTraceContext } from "../../core/reports/trace-context.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import type { BinaryRequest } from "../../wire/binary-request-format.ts";
import { Right } from "../../record/system/access-format.ts";
import type { Principal } from "../access/principal.ts";
import type { Operations, TimedClient } from "../monitor/operations.ts";
import { beginRequest } from "../binary/request-timer.ts";

type AdmittedClient = TimedClient & { readonly login: { readonly principal: Principal } };

/**
 * The routes with which the console refreshes its pages. With the console's header they get no entry in the
 * slow-operation log. Any client can send that header, so none of these routes may read keys or change anything.
 */
// biome-ignore format: a table
const CONSOLE_READS = new Set([
  "cluster/figures", "cluster/day", "cluster/slow", "cluster/events", "cluster/roots", "session", "settings", "growth",
  "backups", "users", "roles", "tokens", "console/commands", "buckets", "buckets/{bucket}/indexes",
  "buckets/{bucket}/hot-keys", "buckets/{bucket}/queues",
].map((path) => `http GET /v1/${path}`));

export class CallTimer {
  readonly #operations: Operations;
  readonly #headers: IncomingHttpHeaders;
  readonly #arrivedMs: number;
  /** Null before the call is admitted, and after it is recorded. */
  #client: AdmittedClient | null = null;
  #purpose = "";
  #request: BinaryRequest | null = null;
  #takenMs = 0;
  #times: AnswerTimes | null = null;
  #error: string | null = null;

  constructor(operations: Operations, headers: IncomingHttpHeaders) {
    this.#operations = operations;
    this.#headers = headers;
    this.#arrivedMs = operations.clock.monotonicMs();
  }

  /** Only admitted calls are recorded. `purpose`: "http" or "grpc", a blank, and the route. */
  admitted(purpose: string, remoteAddress: string, login: AdmittedClient["login"]): void {
    this.#purpose = purpose;
    this.#client = { remoteAddress, login, shown: { name: this.#headers["user-agent"] ?? "" } };
  }

  /** If a call makes several requests, the last one names it. */
  begun(request: BinaryRequest): void {
    this.#request = request;
    this.#takenMs = this.#operations.clock.monotonicMs();
  }

  replied(reply: BinaryReply, isStream: boolean): void {
    this.#times = ANSWERING.times;
    this.#error = reply.type === "error" ? reply.code : null;
    if (isStream) this.end();
  }

  /** The call is answered with this error. REST also reports a missing key that way, which is a result. */
  failed(code: string): void {
    const hasSucceeded = this.#request !== null && this.#error === null;
    if (!hasSucceeded || code !== "NO_KEY") this.#error = code;
  }

  end(): void {
    const [operations, client, request] = [this.#operations, this.#client, this.#request];
    if (client === null) return;
    this.#client = null;
    const run =
      request === null
        ? operations.begin(this.#purpose.slice(this.#purpose.indexOf(" ") + 1), "other", "", this.#arrivedMs, 0)
        : beginRequest(operations, request, this.#arrivedMs, this.#takenMs);
    const { traceparent, tracestate = "" } = this.#headers;
    if (typeof traceparent === "string") run.trace = parseTraceContext(traceparent, String(tracestate));
    run.times = this.#times;
    run.error = this.#error;
    const protocol = this.#purpose.startsWith("grpc") ? "grpc" : "http";
    operations.end(run, protocol, client, operations.clock.monotonicMs(), !this.#isConsoleRead(client));
  }

  /** A command, such as the list of buckets, is left out only for a user who could also reset the log. */
  #isConsoleRead({ login }: AdmittedClient): boolean {
    if (this.#headers["envelope-console"] === undefined || !CONSOLE_READS.has(this.#purpose)) return false;
    return this.#request === null || login.principal.mayEverywhere(Right.cluster);
  }
}

/**
 * The waiter of a query. If the value arrives instead of the result, the query runs here. Its duration is not known in
 * advance, so it is measured and charged to the tenant. Other clients get their turns before the next one.
 */
import type { Waiter } from "../../cluster/api/request.ts";
import { finishQuery, type Query } from "../../keys/query.ts";
import type { Result } from "../../record/result.ts";
import type { RespWriter } from "../../wire/resp-writer.ts";
import { valueBytesOf } from "../port/read-estimate.ts";
import type { ConnectedClient } from "./command-client.ts";
import { ReplyShape, writeResult } from "./reply-shape.ts";

/** For a shorter value the time is not measured. */
const MEASURED_BYTES_MIN = 16 * 1024;

export class ValueReply implements Waiter {
  readonly #client: ConnectedClient;
  readonly #query: Query;

  constructor(client: ConnectedClient, query: Query) {
    this.#client = client;
    this.#query = query;
  }

  resolve(tag: number, result: Result): void {
    const write = (reply: RespWriter): void =>
      writeResult(reply, ReplyShape.plain, finishQuery(this.#query, result), 0);
    const byteCount = valueBytesOf(result);
    const { share, port } = this.#client;
    share.hasRead(byteCount);
    if (byteCount < MEASURED_BYTES_MIN) return this.#client.answer(tag, write, byteCount);
    const startedMs = port.clock.monotonicMs();
    this.#client.answer(tag, write, byteCount);
    share.worked((port.clock.monotonicMs() - startedMs) * 1_000);
  }
}

/**
 * The waiter of a read whose reply is computed from the value: a part of it, or a search in it. The duration is not known in
 * advance, so it is measured and charged to the tenant. Others get their turns before the next one.
 */
import type { Waiter } from "../../cluster/api/request.ts";
import type { Result } from "../../record/result.ts";
import type { RespWriter } from "../../wire/resp-writer.ts";
import type { ConnectedClient, WriteReply } from "./command-client.ts";
import { errorReply } from "./error-reply.ts";

/** For a shorter value the time is not measured. */
const MEASURED_BYTES_MIN = 16 * 1024;

export class ValueReply implements Waiter {
  readonly #client: ConnectedClient;
  readonly #write: WriteReply;

  constructor(client: ConnectedClient, write: WriteReply) {
    this.#client = client;
    this.#write = write;
  }

  resolve(tag: number, result: Result): void {
    const value = result.kind === "version" ? result.value : null;
    const write = (reply: RespWriter): void => {
      if (result.kind === "error") reply.error(errorReply(result.code, result.message));
      else this.#write(reply, value);
    };
    const { share, port } = this.#client;
    share.hasRead(value?.length ?? 0);
    if (value === null || value.length < MEASURED_BYTES_MIN) return this.#client.answer(tag, write, value?.length ?? 0);
    const startedMs = port.clock.monotonicMs();
    this.#client.answer(tag, write, value.length);
    share.worked((port.clock.monotonicMs() - startedMs) * 1_000);
  }
}

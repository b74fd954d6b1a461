/** Implements `Watcher` (database.ts): the changes of a watch one by one, with decoded values. */
import type { WatchReplyChange } from "../wire/binary-reply-format.ts";
import { TUPLE_ESCAPE } from "../core/text/tuple-format.ts";
import { callOrigin, withFrames } from "./transport/caller-frames.ts";
import { onAbort } from "./transport/call-deadline.ts";
import type { WatchEvent, Watcher, WatchArguments, WatchTarget } from "./database.ts";
import { CancelledError } from "./errors.ts";
import type { KeyCalls } from "./key-calls.ts";
import { keyBytes, dateOf, rangeKey } from "./keys.ts";
import { checkOptions } from "./known-options.ts";
import type { Values } from "./values.ts";
import { WatchPages } from "./watch-pages.ts";
import { withKeyType } from "../core/key-types.ts";
import { decodedValue } from "./ranges.ts";
import { jsonFields } from "./result-json.ts";

export class BucketWatcher<T> implements Watcher<T> {
  readonly ready: Promise<string>;
  token: string | undefined;
  readonly #values: Values<T>;
  readonly #pages: WatchPages;
  readonly #events = this.#read(callOrigin());
  readonly #signal: AbortSignal | null;
  /** The length of a prefix that is a tuple. */
  readonly #tupleEnd: number | null;
  readonly #unlisten: () => void;

  constructor({ caller, bucket }: KeyCalls, values: Values<T>, target: WatchTarget, options: WatchArguments) {
    checkOptions("watch", options);
    const { since = null, signal = null, timeoutMs } = options;
    // Checks the timeout and the signal.
    caller.deadline(options).release();
    const isPrefix = typeof target === "object" && target !== null && "prefix" in target;
    // An option such as `since` beside the prefix would be lost, and changes with it.
    if (isPrefix) checkOptions("the target of a watch", target);
    const key = isPrefix ? rangeKey(target.prefix) : keyBytes(target);
    this.#tupleEnd = isPrefix && Array.isArray(target.prefix) ? key.length : null;
    const query = { key, isPrefix, since, withPrevious: Boolean(options.previous) };
    this.token = since ?? undefined;
    this.#values = values;
    this.#signal = signal;
    this.#pages = new WatchPages(caller, { type: "watch", deadlineMs: 0, bucket, ...query }, timeoutMs);
    this.#unlisten = signal === null ? () => undefined : onAbort(signal, () => this.close());
    if (signal?.aborted === true) this.close();
    this.ready = this.#pages.begin().then(({ token }) => {
      this.token = token;
      return token;
    });
    // A program need not await `ready`: the loop throws the same error.
    this.ready.catch(this.#unlisten);
  }

  next(): Promise<IteratorResult<WatchEvent<T>>> {
    return this.#events.next();
  }

  return(): Promise<IteratorResult<WatchEvent<T>>> {
    this.close();
    return this.#events.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  close(): void {
    this.#unlisten();
    this.#pages.end();
  }

  async *#read(origin: Error | null): AsyncGenerator<WatchEvent<T>, void, undefined> {
    const pages = this.#pages;
    try {
      await this.ready;
      for (let page = await pages.next(); page !== null; page = await pages.next()) {
        for (const change of page.changes) {
          if (pages.isEnded) break;
          // Set before decoding, so that a program can resume after a value that its schema refuses.
          this.token = change.token;
          // The node compares bytes, so it also sends ["a\0"] for the prefix ["a"].
          if (this.#tupleEnd !== null && change.key[this.#tupleEnd] === TUPLE_ESCAPE) continue;
          yield jsonFields(await this.#eventOf(change));
        }
        if (page.changes.length === 0) this.token = page.token;
      }
    } catch (cause) {
      if (!pages.isEnded) throw withFrames(cause, origin);
    } finally {
      this.close();
    }
    if (this.#signal?.aborted === true) throw new CancelledError("the watch was aborted", "safe", this.#signal.reason);
  }

  async #eventOf(change: WatchReplyChange): Promise<WatchEvent<T>> {
    const { type, key, value, expiryMs, version, token, keyType } = change;
    const previous = change.previous === null ? undefined : await this.#values.decode(change.previous, key);
    const common = {
      ...withKeyType({ key: this.#values.keyOf(key) }, keyType),
      keyBytes: key.slice(),
      expiresAt: dateOf(expiryMs),
      previous,
      version,
      token,
    };
    if (value !== null)
      return { type: "put", ...common, value: await decodedValue(this.#values, { key, value, expiryMs, keyType }) };
    return { type: type === "expire" ? "expire" : "delete", ...common, value: undefined };
  }
}

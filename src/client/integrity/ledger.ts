/** Implements `Ledger` (integrity-types.ts). */
import { captured } from "../captured.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { toBase64 } from "../../proofs/note-format.ts";
import type { BinaryReply, LedgerReplyBlock } from "../../wire/binary-reply-format.ts";
import type { IntegrityRequest } from "../../wire/binary-request-format.ts";
import { LEDGER_WAIT_MS, type LedgerPage, ledgerPages } from "../../wire/ledger-pages.ts";
import type { CallOptions, Ledger, LedgerBlock, LedgerInfo, LedgerOptions, LedgerRecord } from "../database.ts";
import { CancelledError, errorOf, InvalidArgumentError } from "../errors.ts";
import type { KeyCalls } from "../key-calls.ts";
import { checkOptions } from "../known-options.ts";
import { onAbort } from "../transport/call-deadline.ts";
import type { Values } from "../values.ts";

/** The pause of a follower after the client has given up on a request. */
const PAUSE_MS = 200;

export class BucketLedger<T> implements Ledger<T> {
  readonly #calls: KeyCalls;
  readonly #values: Values<T>;

  constructor(calls: KeyCalls, values: Values<T>) {
    this.#calls = calls;
    this.#values = values;
  }

  async info(options: CallOptions = {}): Promise<LedgerInfo> {
    checkOptions("call", options);
    const request = { type: "ledgerInfo", bucket: this.#calls.bucket } as const;
    const { type: _, root, lastBlockHash, ...info } = await this.#calls.readIntegrity(request, options, "ledger");
    return { ...info, root: toBase64(root), lastBlockHash: lastBlockHash && toBase64(lastBlockHash) };
  }

  async block(number: number, options: CallOptions = {}): Promise<LedgerBlock | undefined> {
    checkOptions("call", options);
    const request = {
      type: "ledgerBlocks",
      bucket: this.#calls.bucket,
      from: whole("the number", number),
      limit: 1,
    } as const;
    return (await this.#calls.readIntegrity(request, options, "blocks")).blocks.map(blockOf)[0];
  }

  records(options: LedgerOptions = {}): AsyncGenerator<LedgerRecord<T>, void, undefined> {
    return this.#records(captured(options));
  }

  async *#records(options: LedgerOptions): AsyncGenerator<LedgerRecord<T>, void, undefined> {
    for await (const { records } of this.#pages("records", options)) {
      for (const { number, timeMs, key, value: stored, valueHash } of records) {
        refuseAborted(options);
        const value = await this.#values.decode(stored, key);
        const named = { key: this.#values.keyOf(key), keyBytes: key.slice() };
        yield { number, time: new Date(timeMs), ...named, value, valueHash: toBase64(valueHash) };
      }
    }
  }

  blocks(options: LedgerOptions = {}): AsyncGenerator<LedgerBlock, void, undefined> {
    return this.#blocks(captured(options));
  }

  async *#blocks(options: LedgerOptions): AsyncGenerator<LedgerBlock, void, undefined> {
    for await (const { blocks } of this.#pages("blocks", options)) {
      for (const block of blocks) {
        refuseAborted(options);
        yield blockOf(block);
      }
    }
  }

  async *#pages<Type extends LedgerPage["type"]>(type: Type, options: LedgerOptions) {
    checkOptions("ledger", options);
    const { caller, bucket } = this.#calls;
    const { from = 0, limit, follow = false } = options;
    const walk = { type, bucket, from: whole("from", from), limit: whole("limit", limit ?? 0), follow };
    if (limit === 0) return;
    // This checks the signal and the timeout.
    caller.deadline(options).release();
    let hasBegun = false;
    const ask = (request: IntegrityRequest): Promise<BinaryReply> =>
      follow && hasBegun ? this.#insist(request, options) : this.#calls.readIntegrity(request, options, type);
    try {
      for await (const page of ledgerPages(walk, ask)) {
        hasBegun = true;
        yield page;
      }
    } catch (cause) {
      refuseAborted(options);
      if (follow && hasBegun && caller.isClosing) return;
      throw cause instanceof EnvelopeError && cause.name === "EnvelopeError"
        ? errorOf(cause.code, cause.message)
        : cause;
    }
  }

  /** Repeats a follower's request through any outage. A signal, or closing the database, ends it at once. */
  async #insist(request: IntegrityRequest, { signal: given, traceparent }: CallOptions): Promise<BinaryReply> {
    const { caller } = this.#calls;
    const ending = new AbortController();
    const signals = given ? [given, caller.closing] : [caller.closing];
    const stops = signals.map((signal) => onAbort(signal, () => ending.abort()));
    if (signals.some(({ aborted }) => aborted)) ending.abort();
    const options = { signal: ending.signal, timeoutMs: 2 * LEDGER_WAIT_MS, traceparent };
    try {
      for (;;) {
        try {
          return await this.#calls.readIntegrity(request, options, "done", "records", "blocks");
        } catch (cause) {
          if (ending.signal.aborted || !(cause instanceof EnvelopeError) || cause.retry === "never") throw cause;
        }
        const pause = caller.deadline(options);
        await pause.sleep(PAUSE_MS).finally(() => pause.release());
      }
    } finally {
      for (const stop of stops) stop();
    }
  }
}

function blockOf({ number, first, count, timeMs, previous, root, hash }: LedgerReplyBlock): LedgerBlock {
  const hashes = { previous: toBase64(previous), root: toBase64(root), hash: toBase64(hash) };
  return { number, first, count, time: new Date(timeMs), ...hashes };
}

function whole(name: string, value: number): number {
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new InvalidArgumentError(`${name} is a whole number from 0, not ${String(value)}`);
}

function refuseAborted({ signal }: CallOptions): void {
  if (signal?.aborted === true)
    throw new CancelledError("the walk through the ledger was aborted", "safe", signal.reason);
}

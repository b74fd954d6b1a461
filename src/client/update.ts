/**
 * Reads a key, computes its next value and writes it on condition of its version, until no other write comes between.
 */
import { EnvelopeError } from "../core/errors.ts";
import type { RetryingCaller } from "./transport/retrying-caller.ts";
import type { Bucket, CallOptions, Expiry, Key, Updater } from "./database.ts";
import { InvalidArgumentError } from "./errors.ts";
import { keyBytes, wireExpiry } from "./keys.ts";
import { checkOptions } from "./known-options.ts";
import { deadlineError } from "./transport/retry-policy.ts";

/** The client's pauses are made for outages. A conflict ends much sooner, so its pauses are shorter. */
const PAUSE_DIVISOR = 10;

/** For each client, the last update of each key. Updates of one key take turns, because all but one would conflict. */
const LAST_UPDATES = new WeakMap<RetryingCaller, Map<string, Promise<unknown>>>();

export async function update<T>(
  bucket: Bucket<T>,
  caller: RetryingCaller,
  given: Key,
  change: Updater<T>,
  options: CallOptions & Expiry,
): Promise<T> {
  checkOptions("update", options);
  if (typeof change !== "function") throw new InvalidArgumentError("update needs a function that gives the new value");
  if (caller.isClosed) throw caller.closedError();
  const key = keyBytes(given);
  const expiry = wireExpiry(options).kind === "none" ? ({ keepTtl: true } as const) : {};
  const { signal, traceparent } = options;
  const deadline = caller.deadline(options);
  const left = (): CallOptions => ({ timeoutMs: deadline.remainingMs, traceparent, ...(signal && { signal }) });
  const lastUpdates = LAST_UPDATES.get(caller) ?? new Map<string, Promise<unknown>>();
  LAST_UPDATES.set(caller, lastUpdates);
  const name = `${bucket.name}/${key.join()}`;
  const earlier = lastUpdates.get(name);
  // Node 20 lacks Promise.withResolvers.
  let end = (): void => undefined;
  const ended = new Promise<void>((resolve) => (end = resolve));
  lastUpdates.set(name, ended);
  caller.openCalls.onAbandoned(end);
  try {
    if (earlier !== undefined) await deadline.race(earlier);
    if (deadline.over !== null) throw deadlineError(deadline, false, null);
    for (let attempt = 0; ; attempt++) {
      const seen = await bucket.getVersioned(key, left());
      const value = await change(seen?.value);
      if (deadline.over !== null) throw deadlineError(deadline, false, null);
      try {
        await bucket.put(key, value, { ...options, ...expiry, ...left(), ifVersion: seen?.version ?? null });
        return value;
      } catch (cause) {
        if (!(cause instanceof EnvelopeError) || cause.code !== "CONFLICT") throw cause;
        await deadline.sleep(caller.nodes.pauseMs(attempt) / PAUSE_DIVISOR);
        if (deadline.over !== null) throw deadlineError(deadline, false, cause);
      }
    }
  } finally {
    deadline.release();
    end();
    if (lastUpdates.get(name) === ended) lastUpdates.delete(name);
  }
}

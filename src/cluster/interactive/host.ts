/** What the parts of an interactive transaction share: their node, their errors, and a way to wait for it. Main thread only. */
import { byteString } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Result } from "../../record/result.ts";
import type { Steps } from "../commit/steps.ts";
import type { Coordinator } from "../coordinator.ts";
import type { Waiter } from "../api/request.ts";
import type { Dispatcher, RoutingParts } from "../routing/dispatcher.ts";

export interface Host {
  readonly node: RoutingParts;
  readonly dispatcher: Dispatcher;
  readonly coordinator: Coordinator;
}

export interface BucketKey {
  readonly bucket: string;
  readonly key: Uint8Array;
}

/** The memory of a key in a transaction, besides its bytes. */
export const KEY_COST_BYTES = 256;

/** The name of a bucket has no slash. */
export function nameOf({ bucket, key }: BucketKey): string {
  return `${bucket}/${byteString(key)}`;
}

export function* awaited<Value>(start: (done: (value: Value) => void) => void): Steps<Value> {
  let value: Value | undefined;
  yield (resume) =>
    start((given) => {
      value = given;
      resume();
    });
  return value!;
}

/** Makes `count` requests at once. `take` gets each result while its bytes are valid. Throws the first error. */
export function* askAll(
  count: number,
  ask: (waiter: Waiter, tag: number) => void,
  take?: (result: Result, tag: number) => void,
): Steps<void> {
  if (count === 0) return;
  const errors: Result[] = [];
  let missing = count;
  yield (resume) => {
    const waiter: Waiter = {
      resolve(tag, result) {
        if (result.kind === "error") errors.push(result);
        else take?.(result, tag);
        if (--missing === 0) resume();
      },
    };
    for (let tag = 0; tag < count; tag++) ask(waiter, tag);
  };
  throwIfError(errors[0]);
}

export function throwIfError(result: Result | null | undefined): void {
  if (result?.kind === "error") throw new EnvelopeError(result.code, result.message);
}

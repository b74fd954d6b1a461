/** Watches and the history of a key, as REST and gRPC share them. Main thread only. */
import { assert } from "../../../core/assert.ts";
import { stampMilliseconds } from "../../../core/stamp.ts";
import type { ChangesReply } from "../../../wire/binary-reply-format.ts";
import type { WatchRequest } from "../../../wire/binary-request-format.ts";
import type { Caller } from "./caller.ts";
import { type CollectionType, withKeyType } from "../../../core/key-types.ts";

/** Proxies close a stream that is silent for long, and only a write finds a client that has vanished. */
export const SILENCE_MS_MAX = 15_000;
const VERSIONS_DEFAULT = 100;

export type WatchOptions = Omit<WatchRequest, "type" | "deadlineMs" | "credits">;

export interface KeyVersion {
  readonly version: bigint;
  readonly timeMs: number;
  readonly deleted: boolean;
  readonly value: Uint8Array;
  readonly keyType?: CollectionType;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** The first page is empty, and so is one after each silence. Ends only with an error. */
export async function* changePages(caller: Caller, options: WatchOptions): AsyncGenerator<ChangesReply> {
  caller.exchange.isEndless = true;
  const call = caller.open({ type: "watch", deadlineMs: 0, ...options, credits: 1 });
  for (;;) {
    const reply = await call.next();
    assert(reply.type === "changes", "a watch is answered with changes");
    yield reply;
    call.grant();
    while (!(await call.hasReplyWithin(SILENCE_MS_MAX))) yield { ...reply, changes: [] };
  }
}

/** Newest first. `more`: older ones may follow. */
export async function versionsOf(
  caller: Caller,
  bucket: string,
  key: Uint8Array,
  before: bigint | null,
  limit = VERSIONS_DEFAULT,
): Promise<{ versions: KeyVersion[]; more: boolean }> {
  const reply = await caller.ask({ type: "versions", deadlineMs: 0, bucket, key, before: before ?? 0n, limit });
  assert(reply.type === "versions", "a question about versions is answered with them");
  const versions = reply.entries.map(({ version = 0n, change, value, expiryMs: expiresAtMs, keyType }) => {
    const timeMs = stampMilliseconds(Number(version >> 32n), Number(BigInt.asUintN(32, version)));
    return withKeyType({ version, timeMs, deleted: change === "deleted", value, expiresAtMs }, keyType);
  });
  return { versions, more: !reply.isLast };
}

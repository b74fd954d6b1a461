/**
 * Lists the keys that commands write, while clients wait for keys of this shard (cluster/waits/wait-queues.ts). Only a
 * leader with waiters has this list. It never influences what a command does. Shard thread.
 */
import type { NewVersion } from "../../engine/memtable/new-version.ts";
import { WriteEffect } from "../../bridge/shard-protocol.ts";
import { isUserBucket } from "../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { eventCode } from "../../record/notice-format.ts";
import type { CommandContext } from "../command-context.ts";

/** The command that is being applied. */
export interface CommandPlace {
  readonly index: number;
  readonly ordinal: number;
}

const ADDING_EVENTS = (["lpush", "rpush", "zadd", "zincr", "xadd", "xtrim"] as const).map(eventCode).join("");

export class WrittenKeys {
  /** See the reply `written` in bridge/shard-messages.ts. */
  readonly writes: number[] = [];
  readonly #context: CommandContext;
  readonly #place: CommandPlace;

  constructor(context: CommandContext, place: CommandPlace) {
    this.#context = context;
    this.#place = place;
  }

  report(isOn: boolean): void {
    this.#context.store.onWrite = isOn ? (version) => this.#note(version) : null;
  }

  #note({ bucket, keyHash, events }: NewVersion): void {
    if (!isUserBucket(bucket)) return;
    const isAdding = events !== "" && [...events].every((code) => ADDING_EVENTS.includes(code));
    const effect = isAdding ? WriteEffect.adds : WriteEffect.changes;
    const isCommit = this.#context.command.bucket === SYSTEM_BUCKET;
    this.writes.push(keyHash >>> 0, this.#place.index, this.#place.ordinal, isCommit ? WriteEffect.commits : effect);
  }
}

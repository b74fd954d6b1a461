/**
 * Copies the settings that influence how commands are applied from the catalog into the log of every shard. The node
 * that changes them does this before it answers. If it crashes, the leader of shard 0 completes the work. The command
 * is idempotent. Main thread only.
 */
import { gather } from "../../core/waiting.ts";
import { encodeSetBucket, settingsKey } from "../../record/system/bucket-settings-format.ts";
import { CommandType } from "../../record/command-format.ts";
import { type Done, errorAmong, errorResult, OK, type Result } from "../../record/result.ts";
import type { BucketRef } from "../api/request.ts";
import type { BucketDescription } from "./catalog.ts";

interface ShardCommands {
  readonly shardCount: number;
  command(shard: number, type: CommandType, key: Uint8Array, value: Uint8Array, done: Done): void;
}

interface Spreading {
  readonly id: number;
  readonly revision: number;
  /** Null once every shard has the settings. */
  waiting: Done[] | null;
}

const UNFINISHED = errorResult(
  "UNKNOWN_OUTCOME",
  "the bucket's settings are stored, but not every shard has confirmed them in time; it is being finished",
);

const UNCONFIRMED = errorResult(
  "UNAVAILABLE",
  "the bucket was emptied, and its shard has not confirmed its unique index yet; nothing was done",
);

export class SettingsSpread {
  readonly #shards: ShardCommands;
  readonly #latest = new WeakMap<BucketRef, Spreading>();
  /** The id under which the shard of a single bucket has confirmed its indexes to this node. */
  readonly #confirmedIds = new WeakMap<BucketRef, number>();

  constructor(shards: ShardCommands) {
    this.#shards = shards;
  }

  /** Calls `done` when every shard has the settings that this node knows. */
  ensure(bucket: BucketRef, done?: Done): void {
    const { id, revision } = bucket;
    if (!bucket.hasShardSettings || id === 0) return done?.(OK);
    const known = this.#latest.get(bucket);
    if (known?.id === id && known.revision === revision) {
      if (known.waiting === null) done?.(OK);
      else if (done !== undefined) known.waiting.push(done);
      return;
    }
    const waiting = done === undefined ? [] : [done];
    const spreading: Spreading = { id, revision, waiting };
    this.#latest.set(bucket, spreading);
    this.send(bucket, (result) => {
      spreading.waiting = null;
      if (result.kind === "error" && this.#latest.get(bucket) === spreading) this.#latest.delete(bucket);
      for (const caller of waiting) caller(result);
    });
  }

  /** Whether every shard has confirmed the settings that this node knows. If not, they are being sent. */
  areEverywhere(bucket: BucketRef): boolean {
    this.ensure(bucket);
    return this.#latest.get(bucket)?.waiting === null;
  }

  /**
   * Whether writes must wait for `confirmUnique`. An emptied bucket has a new id, and its shard would accept duplicates
   * until it has the indexes under that id.
   */
  mayLackUnique(bucket: BucketRef): boolean {
    const { indexes, id, seed } = bucket;
    if (indexes.length === 0 || id === seed || this.#confirmedIds.get(bucket) === id) return false;
    return indexes.some(({ isUnique }) => isUnique);
  }

  /**
   * Sends the settings to the one shard of the bucket, so that a failure of another shard delays nothing. If a failover
   * leaves the outcome unknown, the next leader gets them again, because the waiting writes have not begun.
   */
  confirmUnique(bucket: BucketRef, done: Done): void {
    const { id, shard } = bucket;
    const value = encodeDescription(bucket);
    const send = (mayRepeat: boolean): void =>
      this.#shards.command(shard!, CommandType.setBucket, settingsKey(id), value, (result) => {
        if (result.kind === "error" && result.code === "UNKNOWN_OUTCOME" && mayRepeat) return send(false);
        if (result.kind === "error") return done(result.code === "DISKFULL" ? result : UNCONFIRMED);
        if (bucket.id === id) this.#confirmedIds.set(bucket, id);
        done(OK);
      });
    send(true);
  }

  /** Writes to every shard before a compaction, because a history is cut by the time of the last flushed write. */
  advance(buckets: readonly BucketRef[], done: () => void): void {
    const bucket = buckets.find(({ settings }) => settings.historyMs > 0);
    if (bucket === undefined) done();
    else this.send(bucket, done);
  }

  send(bucket: BucketDescription, done: Done): void {
    const { id } = bucket;
    const value = encodeDescription(bucket);
    gather<Result>(
      this.#shards.shardCount,
      (shard, answer) => this.#shards.command(shard, CommandType.setBucket, settingsKey(id), value, answer),
      (results) => done(errorAmong(results) === undefined ? OK : UNFINISHED),
    );
  }
}

/** The value of the command setBucket. */
export function encodeDescription({
  id,
  revision,
  settings,
  name,
  shard,
  indexes,
  schema,
  movedAt,
}: BucketDescription): Uint8Array {
  const more = { ledger: { name, shard }, indexes, movedAt };
  return encodeSetBucket(id, revision, settings, { ...more, ...(schema && { schema }) });
}

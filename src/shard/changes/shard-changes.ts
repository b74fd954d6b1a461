/**
 * Joins the parts of a shard that report changes: the stored feeds, the tap for listeners, and expiry. Shard thread.
 */
import type { ShardReply } from "../../bridge/shard-protocol.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import type { ShardSettings } from "../../record/system/bucket-settings-format.ts";
import type { CommandContext } from "../command-context.ts";
import { DueTimers } from "./due-timers.ts";
import { FeedWriter } from "./feed-writer.ts";
import { Tap } from "./tap.ts";
import { type CommandPlace, WrittenKeys } from "./written-keys.ts";
import type { CompanionWrites } from "../companion-writes.ts";

type Swept = Omit<Extract<ShardReply, { type: "swept" }>, "type" | "requestId">;

export class ShardChanges {
  readonly tap: Tap;
  readonly writtenKeys: WrittenKeys;
  readonly #context: CommandContext;
  readonly #timers: DueTimers;
  /** The buckets with a feed. The one that was swept last is at the end. */
  readonly #feeds: Map<number, ShardSettings>;

  constructor(context: CommandContext, companions: CompanionWrites, place: CommandPlace) {
    this.#context = context;
    this.#timers = new DueTimers(context.store);
    this.tap = new Tap(context);
    this.writtenKeys = new WrittenKeys(context, place);
    const writer = new FeedWriter(context, companions, this.tap, this.#timers);
    companions.add(writer);
    this.#feeds = writer.buckets;
    context.store.settings.onChange((bucket, settings) => {
      if (settings.changesMs > 0 && !context.fences.has(bucket)) this.#feeds.set(bucket, settings);
      else this.#endFeed(bucket);
    });
    context.fences.onAdded((bucket) => {
      this.#endFeed(bucket);
      this.tap.fenced(bucket);
    });
  }

  /** One bounded step: reports expired keys to listeners, and returns some of one feed. */
  sweep(nowMs: number): Swept {
    const hasMore = this.#unlessDamaged(() => this.tap.sweep(nowMs)) ?? false;
    const { withheldTables } = this.#context.store.tree;
    for (const [bucket, settings] of this.#feeds) {
      // A timer that cannot be read would be proposed again and again.
      if (withheldTables.some((table) => table.mayHoldBucket(bucket))) continue;
      const keys = this.#unlessDamaged(() => this.#timers.find(bucket, nowMs));
      if (keys === null) continue;
      this.#feeds.delete(bucket);
      this.#feeds.set(bucket, settings);
      return { hasFeeds: true, hasMore: true, bucket, keys };
    }
    return { hasFeeds: this.#feeds.size > 0, hasMore, bucket: 0, keys: [] };
  }

  sendNotices(reply: (reply: ShardReply) => void): void {
    if (this.tap.hasNotices) for (const batch of this.tap.take()) reply({ type: "notices", batch });
    const { writes } = this.writtenKeys;
    if (writes.length > 0) reply({ type: "written", writes: writes.splice(0) });
  }

  #endFeed(bucket: number): void {
    this.#feeds.delete(bucket);
    this.#timers.forget(bucket);
  }

  #unlessDamaged<Found>(read: () => Found): Found | null {
    const found = caught(read);
    if (!(found instanceof EnvelopeError)) return found;
    this.#context.damage.onDamage(found);
    return null;
  }
}

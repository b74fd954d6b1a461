/** Joins the parts of a shard that hash its data, and answers the reads of them. Shard thread. */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { encodeAnswer } from "../../bridge/integrity-read-format.ts";
import type { Result } from "../../record/result.ts";
import type { KeyRange } from "../../storage/table/key-ranges.ts";
import type { CommandContext } from "../../shard/command-context.ts";
import type { CompanionWrites, DamageRecords } from "../../shard/companion-writes.ts";
import { ComparedPages } from "../../shard/repair/compared-pages.ts";
import { type Applied, Ledgers } from "./shard/ledgers.ts";
import { ShardStates } from "./shard/shard-states.ts";

export class ShardIntegrity {
  readonly ledgers: Ledgers;
  readonly states: ShardStates;
  readonly pages: ComparedPages;

  constructor(context: CommandContext, companions: CompanionWrites, applied: Applied & DamageRecords) {
    this.pages = new ComparedPages(context, companions, applied);
    this.ledgers = new Ledgers(context, companions, applied);
    this.states = new ShardStates(context, applied);
  }

  /** Throws CORRUPTION. */
  answer({ bucket, query }: ReadOf<"integrity">): Result {
    if (query.kind === "stateHead") return encodeAnswer({ head: this.states.headAt(bucket, query.stamp) });
    if (query.kind === "stateStatus") return encodeAnswer(this.states.statuses(bucket));
    if (query.kind === "hashedPage") return encodeAnswer(this.pages.find(query.index, query.id));
    if (query.kind === "changedStates") {
      const changed = this.states.statuses(0).buckets.filter((one) => one.isChanged && one.condition === "ready");
      return encodeAnswer({ buckets: changed.map((one) => one.bucket) });
    }
    return this.ledgers.answer(bucket, query);
  }

  /** A repair has replaced ranges of keys, so what was computed from them is outdated. */
  repaired(ranges: readonly KeyRange[]): void {
    this.states.repaired(ranges);
    this.ledgers.forgetAll();
  }
}

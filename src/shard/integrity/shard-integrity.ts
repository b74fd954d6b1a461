/** Joins the parts of a shard that hash its data, and answers the reads of them. Shard thread. */
import type { IntegrityRead } from "../../bridge/integrity-read-format.ts";
import type { Result } from "../../record/result.ts";
import type { CommandContext } from "../command-context.ts";
import type { CompanionWrites } from "../companion-writes.ts";
import { type Applied, Ledgers } from "./ledgers.ts";

export class ShardIntegrity {
  readonly ledgers: Ledgers;

  constructor(context: CommandContext, companions: CompanionWrites, applied: Applied) {
    this.ledgers = new Ledgers(context, companions, applied);
  }

  /** `index` is the entry that the shard has begun to apply last. Throws CORRUPTION. */
  answer({ bucket, query }: IntegrityRead, _index: number): Result {
    return this.ledgers.answer(bucket, query);
  }

  /** A repair has replaced ranges of keys, so what was computed from them is outdated. */
  repaired(): void {
    this.ledgers.forgetAll();
  }
}

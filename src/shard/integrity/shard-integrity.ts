/** Joins the parts of a shard that hash its data, and answers the reads of them. Shard thread. */
import type { IntegrityRead } from "../../bridge/integrity-read-format.ts";
import { errorResult, type Result } from "../../record/result.ts";

export class ShardIntegrity {
  /** `index` is the entry that the shard has begun to apply last. Throws CORRUPTION. */
  answer({ query }: IntegrityRead, _index: number): Result {
    return errorResult("UNAVAILABLE", `${query.kind} is not ready`);
  }
}

/** Joins the parts of a shard that hash its data, and answers the reads of them. Shard thread. */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { encodeAnswer } from "../../bridge/integrity-read-format.ts";
import type { Result } from "../../record/result.ts";
import type { KeyRange } from "../../engine/sstable/key-ranges.ts";
import type { CommandContext } from "../../shard/command-context.ts";
import { Ledgers } from "./shard/ledgers.ts";
import { ShardStates } from "./shard/shard-states.ts";
import { assert } from "../../core/assert.ts";
import type { ApplyHost, Digests, Judge, ModulePart, ModuleReads } from "../../shard/module-parts.ts";
import type { ShardModule } from "../../shard/shard-module.ts";
import { applyChangeKeyList } from "./shard/apply-key-list.ts";

export const INTEGRITY_IN_SHARD = { open: (host) => new ShardIntegrity(host) } satisfies ShardModule;

export class ShardIntegrity implements ModulePart, Digests {
  readonly commands = {
    prove: () => this.states.prove(),
    changeKeyList: () => applyChangeKeyList(this.#context),
  };
  readonly reads: Pick<ModuleReads, "integrity"> = { integrity: (read, _, { run }) => run(() => this.#answer(read)) };
  readonly judge: Judge;
  readonly digests = this;
  readonly ledgers: Ledgers;
  readonly states: ShardStates;
  readonly #context: CommandContext;

  constructor({ context, companions, applied }: ApplyHost) {
    this.#context = context;
    this.ledgers = new Ledgers(context, companions, applied);
    this.states = new ShardStates(context, applied);
    this.judge = { buckets: this.ledgers.buckets, judge: (result) => this.ledgers.judge(result) };
  }

  get figures(): Digests["figures"] {
    return this.states.figures;
  }

  get scrubbed(): Ledgers {
    return this.ledgers;
  }

  start(...given: Parameters<Digests["start"]>): void {
    this.states.start(...given);
  }

  publishRoom(): void {
    this.states.publishRoom();
  }

  step(stepBytes: number): boolean {
    return this.states.step(stepBytes);
  }

  /** Throws CORRUPTION. */
  #answer({ bucket, query }: ReadOf<"integrity">): Result {
    assert(query.kind !== "hashedPage", "the core answers for the pages that it compares");
    if (query.kind === "stateHead") return encodeAnswer({ head: this.states.headAt(bucket, query.stamp) });
    if (query.kind === "stateStatus") return encodeAnswer(this.states.statuses(bucket));
    if (query.kind === "changedStates") {
      const changed = this.states.statuses(0).buckets.filter((one) => one.isChanged && one.condition === "ready");
      return encodeAnswer({ buckets: changed.map((one) => one.bucket) });
    }
    return this.ledgers.answer(bucket, query);
  }

  repaired(ranges: readonly KeyRange[]): void {
    this.states.repaired(ranges);
    this.ledgers.forgetAll();
  }
}

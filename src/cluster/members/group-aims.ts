/** The wanted placement of each shard's replicas, calculated once for each list of members. Main thread only. */
import type { NodeId } from "../../core/ids.ts";
import type { Members } from "./members.ts";
import { placement } from "./placement.ts";
import type { Aim } from "./reconciler.ts";

export class GroupAims {
  readonly #members: Members;
  readonly #factor: number;
  readonly #shardCount: number;
  #aims: readonly Aim[] | null = null;

  /** `factor`: replicas of each shard while the catalog has no number. */
  constructor(members: Members, factor: number, shardCount: number) {
    this.#members = members;
    this.#factor = factor;
    this.#shardCount = shardCount;
    members.onChange(() => {
      this.#aims = null;
    });
  }

  of(shard: number): Aim {
    this.#aims ??= this.#drawn();
    return this.#aims[shard]!;
  }

  /** The racks are unknown before the catalog has the members, so no replica is moved. */
  #drawn(): readonly Aim[] {
    const members = this.#members.version === 0 ? [] : this.#members.list();
    const forced: NodeId[] = members.filter((member) => member.forced === true).map(({ id }) => id);
    const factor = this.#members.catalogList.replicationFactor ?? this.#factor;
    return placement(members, factor, this.#shardCount).map((placed) => ({ placed, forced }));
  }
}

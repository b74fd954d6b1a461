/** Makes a node treat links as release 0.5.0 does: it reports none, and spreads its shards without regard to them. */
import type { ClusterNode } from "../../cluster/cluster-node.ts";
import type { Standing } from "../../cluster/members/leader-choice.ts";

export function ignoreLinks({ groups: { links, leaders } }: ClusterNode): void {
  const standings = (): readonly Standing[] => {
    const known: readonly Standing[] = Reflect.get(Object.getPrototypeOf(leaders), "standings", leaders);
    return known.map((one) => ({ ...one, doubtedCount: 0, impairedCount: 0, isLate: false, hasJustRestarted: false }));
  };
  // Without its ticks, the watch finds no link cut or clogged.
  Object.defineProperties(links, { tick: { value: () => undefined }, report: { value: {} } });
  Object.defineProperty(leaders, "standings", { get: standings });
}

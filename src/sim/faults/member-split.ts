/**
 * Partitions a group at the worst moment for membership changes: its leader is isolated when it has just proposed a
 * change, and the next leader, which may not know of that, keeps only a few followers. So two leaders change the same
 * group one after the other without knowing of each other, which Raft's rules for changes must handle.
 */
import type { Random } from "../../core/random.ts";
import { stretched } from "./drawn-times.ts";
import type { Stage } from "./fault-kinds.ts";
import type { Nemesis } from "./nemesis.ts";
import { drawn, type Range } from "../world/scheduler.ts";

const PARTED_CHANCE = 0.4;
/** Chance for each member to stay connected to a leader that has proposed a change, and to the next one. */
const FOLLOWED_CHANCE = 0.15;
const ELECTED_WITH_CHANCE = 0.35;
const WAIT_MS_MAX: Range = { min: 60, max: 300 };

export class MemberSplit {
  readonly #stage: Stage;
  readonly #nemesis: Nemesis;
  /** The generator of the present partition; null if there is none. */
  #random: Random | null = null;
  #partedCount = 0;

  constructor(stage: Stage, nemesis: Nemesis) {
    this.#stage = stage;
    this.#nemesis = nemesis;
  }

  /** Call this when a leader has proposed a change of members. */
  changed(leaderName: string): void {
    if (this.#nemesis.isOver || this.#random !== null) return;
    const fault = this.#stage.faults.next();
    if (fault === null || !fault.random.chance(PARTED_CHANCE)) return;
    this.#random = fault.random;
    this.#part(leaderName, fault.random, FOLLOWED_CHANCE);
  }

  /** Call this for every new leader. */
  elected(leaderName: string): void {
    if (this.#nemesis.isOver || this.#random === null) return;
    this.#part(leaderName, this.#random, ELECTED_WITH_CHANCE);
  }

  committed(): void {}

  #part(leaderName: string, random: Random, withChance: number): void {
    const side = this.#stage.nodes.filter(({ name }) => name === leaderName || random.chance(withChance));
    this.#stage.trace.note(`nemesis: ${side.map(({ name }) => name).join(" ")} parted from the others`);
    this.#stage.wire.healAll();
    this.#nemesis.isolate(side);
    const parted = ++this.#partedCount;
    this.#stage.scheduler.schedule(drawn(random, stretched(WAIT_MS_MAX, this.#stage.shape.stretch)), null, () => {
      if (this.#partedCount !== parted) return;
      this.#random = null;
      this.#stage.wire.healAll();
    });
  }
}

/**
 * Strikes directly after a step of a move has been logged, with one fault at a time. Faults at random times rarely meet
 * these moments, and even more rarely last until after the switch without stopping the move.
 */
import type { Random } from "../../core/random.ts";
import { type BucketPlace, shardsOf } from "../../core/token-table.ts";
import type { Move } from "../../record/system/move-format.ts";
import type { SimNode } from "../sim-node.ts";
import { drawn, type Range } from "../world/scheduler.ts";
import type { Stage } from "./fault-kinds.ts";
import type { Nemesis } from "./nemesis.ts";

/** About a round, so that the fault meets any part of it. */
const DELAY_MS: Range = { min: 0, max: 30 };
/** A fault of the network ends this long after the move, or after its longest time. */
const AFTER_MOVE_MS: Range = { min: 10, max: 150 };
const BLOCK_MS_MAX = 700;
/** Until after the first pin, and shorter than the lease of a lock. */
const BRIDGE_MS: Range = { min: 100, max: 200 };
const DOWN_MS: Range = { min: 1, max: 60 };

type Step = "leavesMany" | "leavesOne" | "firstRound" | "laterRound" | "switched";
type Fault = "bridge" | "hideCopy" | "loseAnswers" | "muteMover" | "powerCut";

/** The frequency of each fault after a step, relative to the sum of its row. */
// biome-ignore format: a table
const RATES: Readonly<Record<Step, readonly (readonly [number, Fault | null])[]>> = {
  leavesMany: [[7, "bridge"], [3, null]],
  leavesOne:  [[4, "hideCopy"], [4, "loseAnswers"], [2, null]],
  firstRound: [[4, "muteMover"], [6, null]],
  laterRound: [[3, "muteMover"], [1, "powerCut"], [6, null]],
  switched:   [[2, "powerCut"], [8, null]],
};

export class MoveFaults {
  readonly #stage: Stage;
  readonly #nemesis: Nemesis;
  /** The newest version of the record of moves that any node has applied. */
  #version = 0;
  /** Ends the present fault of the network; null if there is none. */
  #heal: (() => void) | null = null;

  constructor(stage: Stage, nemesis: Nemesis) {
    this.#stage = stage;
    this.#nemesis = nemesis;
  }

  /** Call this after every event. */
  look(): void {
    const { nodes, faults, scheduler } = this.#stage;
    for (const node of nodes) {
      const moves = node.running?.catalog.moves;
      if (moves === undefined || moves.version <= this.#version || this.#nemesis.isOver) continue;
      this.#version = moves.version;
      const random = faults.next()?.random;
      if (random === undefined) continue;
      if (moves.move !== null) this.#strike(node, moves.move, random);
      else if (this.#heal !== null) scheduler.schedule(drawn(random, AFTER_MOVE_MS), null, this.#heal);
    }
  }

  /** `mover` has applied the step first, so it is nearly always the leader of shard 0. */
  #strike(mover: SimNode, move: Move, random: Random): void {
    const { scheduler, trace } = this.#stage;
    const fault = random.weighted(RATES[stepOf(move)]);
    if (fault === null) return;
    // A power cut must come at once, because the next write of a client would sync the copy.
    scheduler.schedule(fault === "muteMover" ? drawn(random, DELAY_MS) : 0, null, () => {
      if (this.#nemesis.isOver || this.#heal !== null || !mover.isUp) return;
      trace.note(`nemesis: ${fault} in a move of ${mover.name}`);
      this.#faults[fault](mover, move, random);
    });
  }

  readonly #faults: Readonly<Record<Fault, (mover: SimNode, move: Move, random: Random) => void>> = {
    // The commits of the other nodes are still unfinished when the first round reads.
    bridge: (mover, _, random) => {
      const others = this.#except(mover);
      const victim = random.pickIfAny(others);
      if (victim === undefined) return;
      const links = others.flatMap((other): Link[] => [
        [victim, other],
        [other, victim],
      ]);
      this.#block(links, drawn(random, BRIDGE_MS));
    },
    // A node learns the new id before its replica has the copy.
    hideCopy: (mover, { from, to }, random) => {
      const sender = random.pickIfAny(this.#except(mover).filter((node) => leads(node, to) && !leads(node, from)));
      if (sender === undefined) return;
      const links = this.#except(mover, sender).map((victim): Link => [sender, victim]);
      this.#block(links.slice(0, Math.floor(this.#stage.shape.replicationFactor / 2)), BLOCK_MS_MAX);
    },
    // A node asks for the outcomes of its writes after the fence. The mover must still reach all leaders.
    loseAnswers: (mover, { from }, random) => {
      const sender = random.pickIfAny(this.#except().filter((node) => leads(node, from)));
      if (sender === undefined) return;
      const isSpared = ({ lanes }: SimNode): boolean => sender === mover && lanes.some(({ group }) => group.accepting);
      const victim = random.pickIfAny(this.#except(mover, sender).filter((node) => !isSpared(node)));
      if (victim !== undefined) this.#block([[sender, victim]], BLOCK_MS_MAX, victim);
    },
    // A batch arrives after the next leader has sent newer ones.
    muteMover: (mover) => {
      const links = this.#except(mover).map((other): Link => [mover, other]);
      if (links.length > 0) this.#block(links, BLOCK_MS_MAX);
    },
    powerCut: (mover, _, random) => this.#nemesis.powerCut(mover, drawn(random, DOWN_MS)),
  };

  #except(...spared: SimNode[]): SimNode[] {
    return this.#stage.nodes.filter((node) => node.isUp && !spared.includes(node));
  }

  /** The blocked messages arrive in the end, except those of `loser`. */
  #block(links: readonly Link[], ms: number, loser?: SimNode): void {
    const { wire, scheduler } = this.#stage;
    for (const [from, to] of links) wire.block(from.name, to.name);
    const heal = (): void => {
      if (this.#heal !== heal || this.#nemesis.isOver) return;
      this.#heal = null;
      if (loser !== undefined) wire.cutStreams(loser.name);
      for (const [from, to] of links) wire.heal(from.name, to.name);
    };
    this.#heal = heal;
    scheduler.schedule(ms, null, heal);
  }
}

type Link = readonly [from: SimNode, to: SimNode];

function leads({ lanes }: SimNode, place: BucketPlace): boolean {
  return shardsOf(place).some((shard) => lanes[shard]?.group.accepting);
}

/** The first step is named after the number of sources, because only several have two-phase commits. */
function stepOf({ isSwitched, round, from }: Move): Step {
  if (isSwitched) return "switched";
  if (round === 0) return from.width > 1 ? "leavesMany" : "leavesOne";
  return round === 1 ? "firstRound" : "laterRound";
}

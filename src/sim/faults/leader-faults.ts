/**
 * Isolates each new leader, and reconnects the previous one. So partly replicated entries of different terms meet,
 * which is where commitment may fail (Figure 8 of the Raft paper). Sometimes a voter loses power at the same moment. In
 * the scenario `ballots` that voter restarts during the same election.
 */
import type { Random } from "../../core/random.ts";
import type { Stage } from "./fault-kinds.ts";
import type { Nemesis } from "./nemesis.ts";
import { drawn, type Range } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";

/** Chance that a leader is isolated before its first entry reaches another node, instead of at its first commit. */
const AT_ONCE_CHANCE = 0.5;
/** The next step follows if no leader has been elected for this long. */
const USUAL_WAIT_MS = 150;
const VOTER_LOST_CHANCE = 0.15;
const SHORT_DOWN_MS: Range = { min: 1, max: 30 };

const BALLOT_LOST_CHANCE = 0.4;
/** A voter whose vote is to be lost restarts this soon, if possible during the same election. */
const BALLOTS_DOWN_MS: Range = { min: 1, max: 10 };
const BALLOTS_WAIT_MS = 1500;
const FOUND_AGAIN_MS: Range = { min: 60, max: 200 };
const VOTES_AGAIN_MS: Range = { min: 460, max: 600 };

export class LeaderFaults {
  readonly #stage: Stage;
  readonly #nemesis: Nemesis;
  readonly #isOfBallots: boolean;
  #prey: { readonly name: string; readonly random: Random } | null = null;
  #caughtCount = 0;
  /** The last isolated leader. */
  #isolated: string | null = null;

  constructor(stage: Stage, nemesis: Nemesis, isOfBallots: boolean) {
    this.#stage = stage;
    this.#nemesis = nemesis;
    this.#isOfBallots = isOfBallots;
  }

  /** Call this for every new leader. */
  elected(leaderName: string): void {
    if (this.#nemesis.isOver) return;
    const fault = this.#stage.faults.next();
    if (fault === null) return;
    const { random } = fault;
    if (this.#isOfBallots || random.chance(AT_ONCE_CHANCE)) this.#catch(leaderName, random);
    else this.#prey = { name: leaderName, random };
  }

  /** Call this when a leader's commit index has risen. */
  committed(leaderName: string): void {
    if (this.#prey?.name === leaderName) this.#catch(leaderName, this.#prey.random);
  }

  changed(): void {}

  #catch(leaderName: string, random: Random): void {
    const leader = this.#stage.nodes.find((node) => node.name === leaderName);
    if (leader === undefined || this.#nemesis.isOver) return;
    this.#stage.trace.note(`nemesis: caught ${leaderName}`);
    this.#prey = null;
    const caught = ++this.#caughtCount;
    this.#stage.wire.healAll();
    this.#nemesis.isolate([leader]);
    this.#isolated = leaderName;
    const waitMsMax = this.#isOfBallots ? BALLOTS_WAIT_MS : USUAL_WAIT_MS;
    this.#stage.scheduler.schedule(waitMsMax, null, () => {
      if (this.#caughtCount === caught) this.#stage.wire.healAll();
    });
    if (this.#isOfBallots) {
      for (const node of this.#stage.nodes) {
        if (node === leader || !random.chance(BALLOT_LOST_CHANCE)) continue;
        this.#loseVoter(node, drawn(random, BALLOTS_DOWN_MS));
        this.#holdBack(node, random);
      }
      return;
    }
    const voter = random.pick(this.#stage.nodes);
    if (random.chance(VOTER_LOST_CHANCE)) this.#loseVoter(voter, drawn(random, SHORT_DOWN_MS));
  }

  /**
   * The restarted voter should get the requests of the running election only when it votes again: once its peers have
   * found it, everything sent to it is delayed for the rest of its quiet time.
   */
  #holdBack(voter: SimNode, random: Random): void {
    const others = this.#stage.nodes.filter((node) => node !== voter);
    const caught = this.#caughtCount;
    const isSame = (): boolean => this.#caughtCount === caught && !this.#nemesis.isOver;
    this.#stage.scheduler.schedule(drawn(random, FOUND_AGAIN_MS), null, () => {
      if (isSame()) for (const { name } of others) this.#stage.wire.block(name, voter.name);
    });
    this.#stage.scheduler.schedule(drawn(random, VOTES_AGAIN_MS), null, () => {
      if (isSame()) for (const { name } of others) if (name !== this.#isolated) this.#stage.wire.heal(name, voter.name);
    });
  }

  /** Runs as a separate event, because the present one may belong to the voter. */
  #loseVoter(voter: SimNode, downMs: number): void {
    this.#stage.scheduler.schedule(0, null, () => {
      if (voter.isUp) this.#nemesis.powerCut(voter, downMs);
    });
  }
}

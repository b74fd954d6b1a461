/**
 * Replaces the leader of a shard in the middle of an attempt: between its fetch, the proposal of its commit, and the
 * commit. Only then are pending values lost. One failover runs at a time, so that the cluster has time to work.
 */
import type { SimNode } from "../../../src/sim/sim-node.ts";
import type { Program } from "./program.ts";
import { NODE_NAMES, type Run, sleep } from "./run.ts";
import type { Stage } from "./stage.ts";

/** The other nodes nearly always elect a leader within this time. */
export const ELECTION_MS = 900;
/** A cut-off leader is back after this time. */
const FAILOVER_MS = ELECTION_MS + 100;
/** A request reaches its node at once, and its commit takes about as long as the longest of these. */
const DELAYS_MS = [0, 0.5, 1, 3, 8];
const TYPES = ["fetch", "submit", "confirm"];
/** These are drawn twice as often. After the others, the followers mostly have the pending values, and commit them. */
const LOSSY_KINDS = ["the leader is cut off", "the leader is cut off and elected again"];
const POLL_MS = 10;

interface Aim {
  readonly type: string;
  /** Whether it waits until drafts build on pending values, as the leader's figure shows. */
  readonly needsPending: boolean;
  /** That figure at the last request. */
  pendingCount: number;
}

export class Failovers {
  readonly #stage: Stage;
  readonly #run: Run;
  readonly #shard: () => number;
  /** Set while a failover waits for its request. */
  #aim: Aim | null = null;
  #busyUntilMs = 0;

  readonly #kinds: Record<string, (leader: SimNode) => unknown> = {
    "the leader is killed": ({ name }) => this.#stage.faults.kill(name, this.#run.random.pick([10, ELECTION_MS])),
    "the leader loses power": ({ name }) => this.#stage.faults.kill(name, 10, { sector: 0.5 }),
    "the leader is cut off": ({ name }) => this.#stage.faults.partition(name, ELECTION_MS),
    "the leader is cut off and elected again": (leader) => {
      this.#stage.faults.partition(leader.name, ELECTION_MS);
      return sleep(ELECTION_MS).then(() => this.reelect(leader));
    },
    "the leader hands over and is elected again": async (leader) => {
      this.#handOver(this.#run.random.pick(this.#run.cluster.running.filter((node) => node !== leader)));
      await sleep(5 * POLL_MS);
      await this.reelect(leader);
    },
  };

  /** `shard` tells where the keys of the load lie at present. */
  constructor(stage: Stage, shard: () => number) {
    this.#stage = stage;
    this.#run = stage.run;
    this.#shard = shard;
    this.#run.expect(...Object.keys(this.#kinds).map((name) => `failover: ${name}`), "failover: reelections");
    this.#run.expect(...TYPES.map((type) => `failover at: ${type}`));
  }

  /** The node that accepts the shard's writes in the highest term. */
  get leader(): SimNode | undefined {
    const groupOf = (node: SimNode) => node.lanes[this.#shard()]?.group;
    const leaders = this.#run.cluster.running.filter((node) => groupOf(node)?.accepting);
    return leaders.sort((a, b) => groupOf(b).term - groupOf(a).term)[0];
  }

  /** Lets failovers aim at the requests of this program. */
  watch(program: Program): void {
    const { onRequest } = program;
    program.onRequest = (link, type, id) => {
      onRequest(link, type, id);
      const { leader } = this;
      if (this.#aim?.type === type && link.node === leader?.name && this.#isDue(this.#aim, leader)) this.#strike(type);
    };
  }

  /** Aims a failover at one of the next requests. */
  aim(): void {
    const { random } = this.#run;
    this.#aim = { type: random.pick(TYPES), needsPending: random.chance(0.85), pendingCount: Infinity };
  }

  /**
   * Freezes the leader and cuts it off, so that it still answers for a moment after it wakes up. The reader does not
   * hear of the election, and the writer turns to the other nodes at once. Returns nothing if no failover may begin.
   */
  freezeLeader(reader: Program, writer: Program): SimNode | undefined {
    const leader = this.#reserve();
    if (leader === undefined) return;
    const cutOffMs = ELECTION_MS + 2 * POLL_MS;
    this.#run.note(`FAULT the leader is frozen and cut off: ${leader.name}`);
    leader.suspend(ELECTION_MS);
    this.#stage.faults.partition(leader.name, cutOffMs);
    for (const link of reader.links) if (link.node !== leader.name) link.answers.hold(cutOffMs);
    writer.unreachableNode = leader.name;
    for (const link of writer.links) if (link.node === leader.name) link.cut();
    return leader;
  }

  /** Asks the present leader to hand over to this node, until it leads or the time is over. */
  async reelect(node: SimNode): Promise<void> {
    for (const endMs = this.#run.nowMs + ELECTION_MS; this.#run.nowMs < endMs; await sleep(POLL_MS)) {
      if (this.leader === node) return this.#run.count("failover: reelections");
      this.#handOver(node);
    }
  }

  /** Returns the leader if a failover may begin now, and then keeps others from beginning. */
  #reserve(): SimNode | undefined {
    const run = this.#run;
    const isHealthy = run.cluster.running.length === NODE_NAMES.length;
    if (run.nowMs < this.#busyUntilMs || !isHealthy || run.phaseAt(run.nowMs + FAILOVER_MS) !== "rough") return;
    const { leader } = this;
    if (leader !== undefined) this.#busyUntilMs = run.nowMs + ELECTION_MS;
    return leader;
  }

  #isDue(aim: Aim, leader: SimNode): boolean {
    const before = aim.pendingCount;
    aim.pendingCount = leader.running.subsystems.figures().transactions_drafts_pending;
    return !aim.needsPending || aim.pendingCount > before;
  }

  #strike(type: string): void {
    const run = this.#run;
    const leader = this.#reserve();
    this.#aim = null;
    if (leader === undefined) return;
    const name = run.random.pick([...Object.keys(this.#kinds), ...LOSSY_KINDS]);
    run.count(`failover: ${name}`);
    run.count(`failover at: ${type}`);
    run.runtime.after(run.random.pick(DELAYS_MS), null, () => {
      run.note(`FAULT ${name}: ${leader.name}, after a ${type}`);
      this.#stage.auditor.start(() => this.#kinds[name](leader));
    });
  }

  #handOver(successor: SimNode | undefined): void {
    const { leader } = this;
    const group = leader?.lanes[this.#shard()].group;
    const id = successor?.lanes[0]?.group.self;
    if (group !== undefined && id !== undefined)
      this.#run.cluster.scheduler.schedule(0, leader.process, () => group.succession?.handOverTo(id));
  }
}

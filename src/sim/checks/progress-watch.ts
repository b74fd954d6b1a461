/**
 * Checks that a cluster makes progress under faults that stay (faults/lasting-faults.ts). Clients keep writing through
 * every node that should serve. The cluster gets some time to adapt, and is then observed for as long again:
 *
 *   - every write through those nodes succeeds
 *   - there are few elections, and a node that comes and goes leads nothing
 *   - a member whose link and disk suffice has caught up
 *   - no node is sent the same bytes again and again
 *
 * The observation continues until elections and hand-overs have ended.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Done } from "../../record/result.ts";
import { submit, write, writing } from "../requests.ts";
import type { NodeWorld, SimNode } from "../sim-node.ts";

/** No other client uses this bucket. */
const BUCKET = "13";
const ADAPTING_MS = 15_000;
const OBSERVED_MS = 12_000;
const WRITE_INTERVAL_MS = 300;
const KEY_COUNT = 24;
const VALUE_BYTES = 300;
/** A late hand-over, and one that spreads the leaders after it. */
const TERMS_MAX = 2;
/** Beyond these, a shard may still be spread, and passed on by a node with a cut link. */
const FEW_SHARDS = 3;
/** Hand-overs have ended if two rounds of balancing begin no term. */
const QUIET_MS = 11_000;
const UNREST_MS_MAX = 45_000;
/** A member has caught up when it has applied what was committed so long ago. */
const LAG_MS = 1_000;
/** The healthy nodes together get every entry at least once, and so may any other node. */
const BYTES_FACTOR_MAX = 2;

export interface Roles {
  /** The majority without faults. */
  readonly healthy: readonly SimNode[];
  /** The nodes whose clients must be served. */
  readonly served: readonly SimNode[];
  /** The nodes that must catch up. */
  readonly current: readonly SimNode[];
  /** The nodes that come and go, and must not lead. */
  readonly unsteady: readonly SimNode[];
  /** Whether such a node has come and gone often enough for every healthy node to know that. */
  isKnownUnsteady(node: SimNode): boolean;
}

type World = Pick<NodeWorld, "scheduler" | "wire" | "shape"> & { readonly nodes: readonly SimNode[] };

export class ProgressWatch {
  readonly violations: string[] = [];
  /** The writes that have succeeded during the observation. */
  servedCount = 0;
  readonly #world: World;
  #writeCount = 0;
  #isObserving = false;
  #isObserved = false;
  #isAtRest = false;
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** The observation has ended with its verdicts. */
  get isJudged(): boolean {
    return this.#isObserved && this.#isAtRest;
  }

  /** The faults stay as they are from now on. */
  begin(roles: Roles): void {
    for (const node of roles.served) this.#probe(node, 0);
    this.#later(ADAPTING_MS, () => this.#observe(roles));
  }

  end(): void {
    this.#isOver = true;
  }

  /** Writes values one after the other. Each is repeated until it succeeds. */
  write(node: SimNode, count: number, valueBytes: number): void {
    if (count === 0) return;
    this.#put(node, `value${count}`, valueBytes, ({ kind }) =>
      this.#later(0, () => this.write(node, kind === "error" ? count : count - 1, valueBytes)),
    );
  }

  /** Adds a load whose writes may fail. */
  keepWriting(node: SimNode, valueBytes: number): void {
    const key = `load${this.#world.scheduler.random.below(KEY_COUNT)}`;
    this.#put(node, key, valueBytes, () => this.#later(WRITE_INTERVAL_MS, () => this.keepWriting(node, valueBytes)));
  }

  #later(ms: number, run: () => void): void {
    this.#world.scheduler.schedule(ms, null, () => this.#isOver || run());
  }

  #put({ process, coordinator }: SimNode, key: string, valueBytes: number, done: Done): void {
    // The checks of the logs know a write by its value.
    const value = utf8(`lasting${this.#writeCount++}`.padEnd(valueBytes, "."));
    const request = write(BUCKET, writing(CommandType.put, utf8(key), value));
    if (coordinator !== null) this.#world.scheduler.schedule(0, process, () => submit(request, coordinator, done));
  }

  /** Writes at a steady rate, whatever is still unanswered. */
  #probe(node: SimNode, number: number): void {
    const { scheduler, shape } = this.#world;
    const isObserved = this.#isObserving;
    const what = `the write through ${node.name} at ${Math.round(scheduler.nowMs)} ms`;
    let outcome = "no answer";
    this.#put(node, `key${number % KEY_COUNT}`, VALUE_BYTES, (result) => {
      outcome = result.kind === "error" ? `${result.code} (${result.message})` : "";
    });
    this.#later(1.5 * shape.requestTimeoutMs, () => {
      if (isObserved && outcome === "") this.servedCount += 1;
      else if (isObserved) this.violations.push(`under lasting faults, ${what} got ${outcome}`);
    });
    this.#later(WRITE_INTERVAL_MS, () => this.#probe(node, number + 1));
  }

  #observe({ healthy, current, unsteady, isKnownUnsteady }: Roles): void {
    const { nodes, wire, shape } = this.#world;
    const termSum = (): number => sum(this.#highest(healthy, "term"));
    const firstTermSum = termSum();
    const firstBytes = new Map(nodes.map((node) => [node, wire.bytesSentTo(node.name)]));
    const bytesOf = (node: SimNode): number => wire.bytesSentTo(node.name) - firstBytes.get(node)!;
    const behind = new Set(current);
    this.#isObserving = true;
    this.#awaitCatchUp(healthy, behind);
    this.#awaitRest(termSum);
    for (const node of unsteady) this.#forbidLead(node, isKnownUnsteady);
    this.#later(OBSERVED_MS, () => {
      const found = (text: string): unknown => this.violations.push(`under lasting faults, ${text}`);
      const termCount = termSum() - firstTermSum;
      const termsMax = TERMS_MAX + 2 * Math.max(0, shape.shardCount - FEW_SHARDS);
      if (termCount > termsMax) found(`elections do not end: ${termCount} new terms in ${OBSERVED_MS} ms`);
      for (const { name } of behind) found(`${name} does not catch up`);
      const healthyBytes = sum(healthy.map(bytesOf));
      for (const node of nodes.filter((one) => bytesOf(one) > BYTES_FACTOR_MAX * healthyBytes))
        found(`${node.name} was sent ${bytesOf(node)} bytes, and all healthy nodes together ${healthyBytes}`);
      this.#isObserved = true;
    });
  }

  #forbidLead(node: SimNode, isKnown: Roles["isKnownUnsteady"]): void {
    if (isKnown(node) && node.lanes.some(({ group }) => group.accepting))
      this.violations.push(`under lasting faults, ${node.name} leads although it comes and goes`);
    else this.#later(WRITE_INTERVAL_MS, () => this.#forbidLead(node, isKnown));
  }

  #awaitRest(termSum: () => number): void {
    const { scheduler } = this.#world;
    const beganMs = scheduler.nowMs;
    let last = { termSum: termSum(), ms: beganMs };
    const look = (): void => {
      if (termSum() !== last.termSum) last = { termSum: termSum(), ms: scheduler.nowMs };
      if (last.ms - beganMs > UNREST_MS_MAX) this.violations.push("under lasting faults, hand-overs do not end");
      else if (scheduler.nowMs - last.ms >= QUIET_MS) this.#isAtRest = true;
      else this.#later(WRITE_INTERVAL_MS, look);
    };
    look();
  }

  /** Removes the nodes that have caught up from the set. */
  #awaitCatchUp(healthy: readonly SimNode[], behind: Set<SimNode>): void {
    const committed = this.#highest(healthy, "commitIndex");
    this.#later(LAG_MS, () => {
      for (const node of behind)
        if (committed.every((index, shard) => (node.lanes[shard]?.group.appliedIndex ?? 0) >= index))
          behind.delete(node);
      if (behind.size > 0) this.#awaitCatchUp(healthy, behind);
    });
  }

  /** For each shard. */
  #highest(nodes: readonly SimNode[], figure: "term" | "commitIndex"): number[] {
    return Array.from({ length: this.#world.shape.shardCount }, (_, shard) =>
      Math.max(...nodes.map(({ lanes }) => lanes[shard]?.group[figure] ?? 0)),
    );
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

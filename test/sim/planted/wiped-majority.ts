/**
 * Runs of a simulated cluster in which a majority loses its disks: its nodes start with empty ones under their old names, while
 * the survivor is running, isolated, or down for a while. No node with an empty disk may enter a term (node-checker.ts), and no
 * acknowledged write may be missing (verdict.ts). As a script it prints the failures of this many seeds.
 */
import { History } from "../../../src/sim/checks/history.ts";
import { RaftRules } from "../../../src/sim/checks/raft-rules.ts";
import { Scheduler } from "../../../src/sim/world/scheduler.ts";
import { clientOf, shapeOf, syncDelayOf, wireOf, workloadOf } from "../../../src/sim/faults/scenario.ts";
import { SimClient } from "../../../src/sim/clients/sim-client.ts";
import { Wire } from "../../../src/sim/world/sim-network.ts";
import { SimNode } from "../../../src/sim/sim-node.ts";
import { StateWatch } from "../../../src/sim/checks/state-watch.ts";
import { Trace } from "../../../src/sim/world/trace.ts";
import { judge } from "../../../src/sim/checks/verdict.ts";
import { NodeChecker } from "../../../src/sim/checks/node-checker.ts";
import { KeySpace, Workload } from "../../../src/sim/clients/workload.ts";

const SCENARIO = "ordinary";
const CLIENTS = 3;
const FOUNDED_MS_MAX = 5_000;
const WHOLE_MS = 800;
const DOWN_MS_MAX = 300;
const WIPED_MS = 1_500;
const LAST_ANSWERS_MS = 3_000;

export interface WipedRun {
  readonly violations: readonly string[];
  readonly answeredCount: number;
}

export function runWipedMajority(seed: number): WipedRun {
  const scheduler = new Scheduler(seed);
  const { random } = scheduler;
  const trace = new Trace(scheduler, null);
  const rules = new RaftRules();
  const states = new StateWatch(rules);
  const history = new History(() => scheduler.nowMs);
  const memberNames = random.chance(0.3) ? ["n1", "n2", "n3", "n4", "n5"] : ["n1", "n2", "n3"];
  const shape = { ...shapeOf(random, SCENARIO), memberNames, replicationFactor: memberNames.length };
  const wire = new Wire(scheduler, wireOf(random, SCENARIO));
  const syncDelayMs = syncDelayOf(random, SCENARIO);
  const nodes = memberNames.map((name) => new SimNode(name, { scheduler, wire, trace, rules, shape, syncDelayMs }));
  const watch = new NodeChecker(nodes, rules, states);
  for (const node of nodes) node.start();
  const options = workloadOf(random, SCENARIO, shape.shardCount);
  const keys = new KeySpace();
  const created = new Set<string>();
  const clients = Array.from({ length: CLIENTS }, (_, i) => {
    const workload = new Workload(`c${i}`, random, keys, options);
    return new SimClient(`c${i}`, { scheduler, nodes, history, created }, workload, clientOf(random, SCENARIO));
  });
  const violations: string[] = [];
  const advance = (ms: number, isDone = () => false): void => {
    const limitMs = scheduler.nowMs + ms;
    while (violations.length === 0 && !isDone() && scheduler.step(limitMs)) {
      watch.look(scheduler.running, scheduler.nowMs);
      for (const found of [watch.violations, rules.violations, states.violations]) violations.push(...found.splice(0));
    }
  };
  const knowEachOther = () => nodes.every((node) => memberNames.every((name) => node.hasBound(name)));
  advance(FOUNDED_MS_MAX, knowEachOther);
  advance(WHOLE_MS);

  const first = random.below(nodes.length);
  const inTurn = nodes.map((_, i) => nodes[(first + i) % nodes.length]!);
  const lostCount = Math.floor(nodes.length / 2) + 1;
  const [lost, survivors] = [inTurn.slice(0, lostCount), inTurn.slice(lostCount)];
  const startLater = (node: SimNode): void => {
    scheduler.schedule(random.below(DOWN_MS_MAX), null, () => node.start());
  };
  for (const node of lost) {
    node.wipe();
    startLater(node);
  }
  if (random.chance(0.5)) {
    for (const node of survivors) {
      node.kill();
      startLater(node);
    }
  }
  advance(WIPED_MS);
  for (const client of clients) client.stop();
  advance(LAST_ANSWERS_MS, () => clients.every((client) => client.isIdle));
  violations.push(...judge(history.keys()).wrong, ...rules.writes.judge(history.keys()));
  return { violations, answeredCount: history.answeredCount };
}

if (import.meta.main) {
  const seedCount = Number(process.argv[2]);
  let violation: string | null = null;
  for (let seed = 1; seed <= seedCount && violation === null; seed++) {
    violation = runWipedMajority(seed).violations[0] ?? null;
  }
  process.stdout.write(JSON.stringify(violation));
}

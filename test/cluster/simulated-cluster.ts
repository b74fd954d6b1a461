/** Real nodes in simulated time, driven step by step by a test. */
import { waiterOf } from "../../src/cluster/api/request.ts";
import { Write } from "../../src/cluster/api/write.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../src/record/command-format.ts";
import { OK } from "../../src/record/result.ts";
import { RaftRules } from "../../src/sim/checks/raft-rules.ts";
import { outcomeOfWork } from "../../src/sim/requests.ts";
import { SimNode } from "../../src/sim/sim-node.ts";
import { Scheduler } from "../../src/sim/world/scheduler.ts";
import { Wire } from "../../src/sim/world/sim-network.ts";
import { Trace } from "../../src/sim/world/trace.ts";
import { NodeIntegrity } from "../../src/modules/integrity/node.ts";

const WAIT_MS_MAX = 30_000;
const TIMINGS = { heartbeatMs: 100, electionMs: 300, requestTimeoutMs: 2_000 };
const WIRE = { delayMs: { min: 0.1, max: 0.2 }, slowChance: 0, cutChance: 0, frames: null, windowBytes: 1 << 20 };

export class SimulatedCluster {
  readonly nodes = {};
  /** The lines that the nodes have logged. */
  readonly lines = [];
  readonly scheduler;
  readonly wire;
  readonly #racks;
  readonly world;

  constructor(founderCount, { replicationFactor = 3, seed = 1, racks = {}, ...ofShape } = {}) {
    const scheduler = new Scheduler(seed);
    const memberNames = Array.from({ length: founderCount }, (_, at) => `n${at + 1}`);
    const shape = { memberNames, shardCount: 2, replicationFactor, hasExactClocks: true, ...TIMINGS, ...ofShape };
    const trace = new Trace(scheduler, (line) => this.lines.push(line));
    const [wire, rules] = [new Wire(scheduler, WIRE), new RaftRules()];
    this.scheduler = scheduler;
    this.wire = wire;
    this.#racks = racks;
    this.world = { scheduler, wire, trace, rules, shape, syncDelayMs: { min: 0.1, max: 0.2 } };
    for (const name of memberNames) this.start(name);
    this.settle();
  }

  /** Starts a node. One that is no founder joins. */
  start(name) {
    this.nodes[name] ??= new SimNode(name, this.world);
    this.nodes[name].seedName = () => this.running[0].name;
    this.nodes[name].rack = this.#racks[name] ?? "";
    this.nodes[name].start();
  }

  get running() {
    return Object.values(this.nodes).filter((node) => node.coordinator !== null);
  }

  /** Leaves time for elections, moves of replicas and new lists of keys. */
  settle(ms = 4_000) {
    const endMs = this.scheduler.nowMs + ms;
    while (this.scheduler.step(endMs));
  }

  until(holds, waitMsMax = WAIT_MS_MAX) {
    const endMs = this.scheduler.nowMs + waitMsMax;
    while (!holds()) if (!this.scheduler.step(endMs)) throw new Error(`it never came: ${holds}`);
  }

  /** Runs `ask(coordinator, done, waiter)` on a node, and returns its outcome. `ask` may return work to run. */
  call(name, ask) {
    const outcomes = [];
    const done = (outcome) => outcomes.push(outcome);
    const { coordinator, process } = this.nodes[name];
    this.scheduler.schedule(0, process, () => {
      const work = ask(coordinator, done, waiterOf(done));
      if (work instanceof Iterator) outcomeOfWork(work, (outcome) => done(outcome ?? OK));
    });
    this.until(() => outcomes.length > 0);
    return outcomes[0];
  }

  /** As `call`, for a request that must succeed. */
  must(name, ask) {
    const result = this.call(name, (coordinator, _, waiter) => ask(coordinator, waiter));
    if (result.kind === "error") throw new Error(result.message);
  }

  create(name, bucket, integrity) {
    this.must(name, ({ buckets }) => buckets.create(bucket, { integrity, placement: "single" }));
  }

  put(name, bucket, key, value) {
    this.must(name, (coordinator, waiter) => {
      const ref = coordinator.buckets.ref(bucket);
      const write = new Write().set(CommandType.put, rangeOf(utf8(key)), rangeOf(utf8(value)));
      coordinator.keysOf(ref).write(coordinator.clients.newOrdering(), ref, write, waiter, 0);
    });
  }

  remove(name, member, forced = false) {
    this.must(name, ({ members }) => members.remove(member, forced));
    this.until(() => this.nodes[name].members.every((one) => one.name !== member));
  }

  trust(name) {
    return this.call(name, (coordinator) => coordinator.partOf(NodeIntegrity).trust());
  }

  prove(name, bucket, key, { nonce = null, since = 0 } = {}) {
    return this.call(name, (coordinator) =>
      coordinator.partOf(NodeIntegrity).prove(coordinator.buckets.ref(bucket), utf8(key), { nonce, since }),
    );
  }
}

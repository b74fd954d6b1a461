/** Three simulated nodes with the bucket `q` in one shard, and commands on its collections. */
import { WaiterCalls } from "../../../src/cluster/waits/waiter-calls.ts";
import { run } from "../../../src/core/waiting.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { decoded } from "../../keys/collections/memory-store.ts";

export const NAMES = ["n1", "n2", "n3"];

export class Queues extends SimulatedCluster {
  constructor(seed = 1) {
    super(3, { seed });
    this.create("n1", "q", undefined);
    this.settle(500);
  }

  get leader(): string {
    const { shard } = this.running[0].coordinator.buckets.ref("q");
    return this.running.find(({ coordinator }) => coordinator.status.shards()[shard].role === "leader")?.name;
  }

  get followers(): string[] {
    return NAMES.filter((name) => name !== this.leader);
  }

  setRoundTrip(ms: number): void {
    for (const from of NAMES)
      for (const to of NAMES) if (from !== to) this.wire.slowDown(from, to, { min: ms / 2, max: ms / 2 });
  }

  on(name: string, work: (coordinator) => void): void {
    const { coordinator, process } = this.nodes[name];
    this.scheduler.schedule(0, process, () => work(coordinator));
  }

  /** Starts a blocking command. */
  block(name: string, line: string, ended = (_result) => undefined) {
    const waiter = { result: null, call: null };
    this.on(name, ({ waits, clients, buckets }) => {
      waiter.call = waits.prepare({ ordering: clients.newOrdering(), bucket: buckets.ref("q"), args: line.split(" ") });
      const keep = (result): void => {
        waiter.result = result;
        ended(result);
      };
      waiter.call.start({ blocked() {}, ended: keep });
    });
    return waiter;
  }

  submit(name: string, line: string, done: (result) => void): void {
    this.on(name, (coordinator) => {
      const calls = new WaiterCalls(coordinator, coordinator.clients.newOrdering(), coordinator.buckets.ref("q"));
      run(
        (function* () {
          done(yield* calls.run(line.split(" ")));
        })(),
      );
    });
  }

  ask(name: string, line: string) {
    return decoded(this.call(name, (_, done) => this.submit(name, line, done)).reply);
  }
}

/** Three simulated nodes with the default times and real sizes, on links with a distance and a bandwidth. */
import { Write } from "../../src/cluster/api/write.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../src/record/command-format.ts";
import { read, submit } from "../../src/sim/requests.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

export const MIB = 1024 * 1024;
const DEFAULTS = { heartbeatMs: 150, electionMs: 300, requestTimeoutMs: 5_000, shardCount: 1, sizeFactor: 16 };

export const setting =
  (key, byteCount = 10) =>
  (node, waiter, tag, ordering) => {
    const ref = node.buckets.ref("0");
    const write = new Write().set(CommandType.put, rangeOf(utf8(key)), rangeOf(new Uint8Array(byteCount)));
    node.keysOf(ref).write(ordering, ref, write, waiter, tag);
  };
export const getting = (key) => read("0", utf8(key), "linearizable", 0, false);

export class DistantCluster extends SimulatedCluster {
  /** The messages of all errors that callers have got. */
  readonly errors = [];

  constructor(shape = {}, nodeCount = 3) {
    super(nodeCount, { ...DEFAULTS, ...shape });
    this.wire.options = { ...this.wire.options, windowBytes: 8 * MIB };
    // The comparison of replicas would write to the logs.
    for (const { coordinator } of this.running) coordinator.comparisons.background.bytesPerSecond = 0;
  }

  /** Sets all links, and leaves time to measure them. */
  spread(roundTripMs, megabits = 1000) {
    for (const from of Object.keys(this.nodes)) {
      for (const to of Object.keys(this.nodes))
        this.wire.setLink(from, to, { delayMs: roundTripMs / 2, bytesPerMs: megabits * 125 });
    }
    this.settle(3_000);
    return this;
  }

  get leader() {
    return this.running.find(({ lanes }) => lanes[0].group.accepting);
  }

  get followers() {
    return this.running.filter((node) => node !== this.leader);
  }

  get terms() {
    return this.running.map(({ lanes }) => lanes.map(({ group }) => group.term));
  }

  /** Sends a request after a pause, and passes its duration to `done`. */
  send(node, request, pauseMs = 0, done = (_ms) => undefined) {
    this.scheduler.schedule(pauseMs, node.process, () => {
      const sentMs = this.scheduler.nowMs;
      submit(request, node.coordinator, (result) => {
        if (result.kind === "error") this.errors.push(result.message);
        done(this.scheduler.nowMs - sentMs);
      });
    });
  }

  /** Starts callers that repeat a request after random pauses. The returned list collects the durations. */
  repeat(node, callerCount, pauseMsMax, requestOf) {
    const durations = [];
    const call = () =>
      this.send(node, requestOf(durations.length), this.scheduler.random.fraction() * pauseMsMax, (ms) => {
        durations.push(ms);
        call();
      });
    for (let i = 0; i < callerCount; i++) call();
    return durations;
  }

  /** The mean duration of the first `count` calls in a list of `repeat`. */
  meanOf(durations, count) {
    this.until(() => durations.length >= count);
    return durations.reduce((sum, ms) => sum + ms) / durations.length;
  }
}

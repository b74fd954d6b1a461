/** A simulated cluster with the quorum bucket "carts", and requests to it as texts. */
import { Write } from "../../../src/cluster/api/write.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { isLiveAt, valueIn } from "../../../src/record/quorum-version-format.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";

export const HOUR_MS = 3_600_000;
const WHOLE = { prefix: EMPTY_BYTES, lower: null, upper: null, isReverse: false, keysOnly: false, bytesMax: 1 << 20 };

export function shown(result) {
  if (result.kind === "error") return `${result.code} ${result.message}`;
  if (result.kind === "version")
    return result.value.length < result.valueBytes ? result.valueBytes : text(result.value);
  return result.kind === "integer" ? Number(result.value) : result.kind;
}

export class QuorumCluster extends SimulatedCluster {
  constructor(nodeCount, { settings = {}, ...options } = {}) {
    super(nodeCount, options);
    this.must("n1", ({ buckets }) => buckets.create("carts", { consistency: "quorum", ...settings }));
  }

  /** Sends requests like "set k v" over one connection without waiting in between, and returns their results. */
  pipeline(name, requests, level = null, fixedStamp = null) {
    return this.call(name, (coordinator, done) => {
      const ref = coordinator.buckets.ref("carts");
      const ordering = coordinator.clients.newOrdering();
      coordinator.clients.setQuorumOptions(ordering, { readLevel: level, writeLevel: level, fixedStamp });
      const results = [];
      let count = 0;
      const resolve = (place, result) => {
        results[place] = shown(result);
        if (++count === requests.length) done(results);
      };
      for (const [place, request] of requests.entries()) {
        const [command, key, value = "", ttlMs] = request.split(" ");
        const keys = coordinator.keysOf(ref);
        const range = rangeOf(utf8(key));
        const type = CommandType[{ set: "put", del: "delete" }[command] ?? command];
        const lifeMs = command === "expire" ? value : ttlMs;
        const write = new Write().set(
          type,
          range,
          rangeOf(utf8(value)),
          0,
          lifeMs ? keys.timeOf(ref, range) + Number(lifeMs) : 0,
        );
        if (command === "get") keys.read(ordering, ref, range, false, { resolve }, place);
        else if (command === "strlen") keys.read(ordering, ref, range, true, { resolve }, place);
        else keys.write(ordering, ref, write, { resolve }, place);
      }
    });
  }

  ask(name, request, level = null) {
    return this.pipeline(name, [request], level)[0];
  }

  /** All keys of a scan, which reads pages of `entriesMax` keys. A refusal is returned as its text. */
  scan(name, { entriesMax = 7, ...options } = {}) {
    const keys = [];
    for (let isCut = true; isCut; ) {
      const behind =
        keys.length === 0
          ? {}
          : { [options.isReverse ? "upper" : "lower"]: { key: utf8(keys.at(-1)), isInclusive: false } };
      const page = this.call(name, (coordinator, _, waiter) => {
        const ref = coordinator.buckets.ref("carts");
        coordinator.keysOf(ref).scan(ref, 0, { ...WHOLE, entriesMax, ...options, ...behind }, waiter, 0);
      });
      if (page.kind === "error") return shown(page);
      keys.push(...page.entries.map(({ key }) => text(key)));
      isCut = page.isCut;
    }
    return keys;
  }

  /** What a node's local shard has: the value of each key, or null for a tombstone or an expired value. */
  stored(name, bucket = this.nodes[name].coordinator.buckets.ref("carts").id) {
    const { quorum, coordinator } = this.nodes[name];
    this.until(() => !quorum.local.isStarting);
    return this.call(name, (_, done) =>
      quorum.local.scan({ bucket, entriesMax: 100_000, bytesMax: 1 << 24 }, (page) => {
        const shownValue = (value) => (isLiveAt(coordinator.wallMs(), value) ? text(valueIn(value)) : null);
        done(
          page.kind === "error"
            ? page.code
            : Object.fromEntries(page.entries.map(({ key, value }) => [text(key), shownValue(value)])),
        );
      }),
    );
  }

  /** The number of running nodes that store each key. */
  copies() {
    const counts = {};
    for (const { name } of this.running) for (const key in this.stored(name)) counts[key] = (counts[key] ?? 0) + 1;
    return counts;
  }

  total(count) {
    return this.running.reduce((sum, { quorum }) => sum + quorum.counts[count], 0);
  }

  setLimits(limits) {
    for (const { quorum } of this.running) quorum.limits = { ...quorum.limits, ...limits };
  }

  /** Every running node sweeps once. */
  sweep() {
    const begun = this.running.map(({ quorum }) => [quorum.sweeps, quorum.sweeps.figures.begunCount]);
    for (const [sweeps] of begun) sweeps.request();
    this.until(() => begun.every(([sweeps, count]) => sweeps.figures.last?.number > count));
  }

  /** Lets wall-clock time pass on all nodes. */
  skip(ms) {
    for (const node of Object.values(this.nodes)) node.jumpClock(ms);
    this.settle(300);
  }

  kill(...names) {
    const ids = this.running[0].members.filter(({ name }) => names.includes(name)).map(({ id }) => id);
    for (const name of names) this.nodes[name].kill();
    this.until(() => this.running.every(({ quorum }) => !ids.some((id) => quorum.links.canAsk(id))));
  }

  untilSettled(hostCount) {
    const isSettled = ({ quorum }) => {
      const layout = quorum.node.ring.current?.layout;
      return layout?.phase === "settled" && layout.hosts.length === hostCount;
    };
    this.until(() => this.running.length >= hostCount && this.running.every(isSettled));
  }
}

export function numbered(count, make) {
  return Array.from({ length: count }, (_, i) => make(`k${String(i).padStart(4, "0")}`, i));
}

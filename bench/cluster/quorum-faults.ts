/**
 * A quorum bucket with three replicas on five nodes. Clients write and delete at ONE while up to two nodes at a time are
 * killed, stopped or cut off. A minute after the last fault, all owners of every key must have its last write. Then two
 * nodes are lost for good and removed by force, and every key must get three owners again without an error for clients.
 *
 *   bun bench/cluster/quorum-faults.ts [--minutes 5] [--heal-seconds 60] [--clients 16] [--seed 1]
 */
import { parseArgs } from "node:util";
import type { RespClient } from "../../src/cli/resp/resp-client.ts";
import { Random } from "../../src/core/random.ts";
import { BUCKET, clientAt, copiesOf, said, until } from "../../test/process/faults/quorum-kit.ts";
import { TestCluster } from "../../test/process/test-cluster.ts";

const KEYS_OF_CLIENT = 500;
const THINK_MS = 30;
const FAILED_SHARE_MAX = 0.001;
const LOST = [1, 3];
const FAULTS = ["kill", "stop", "cut", "hold", "swallow"] as const;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "5" },
    "heal-seconds": { type: "string", default: "60" },
    clients: { type: "string", default: "16" },
    seed: { type: "string", default: "1" },
  },
});
const random = new Random(Number(values.seed));
const pick = <Item>(items: readonly Item[]): Item => items[random.u32() % items.length]!;
const between = (low: number, high: number): number => low + (random.u32() % (high - low));

const flags = ["--replication-factor", "5", "--compactors", "0"];
const cluster = await TestCluster.start({ nodes: 5, shards: 2, workers: 0, linked: true, flags });
await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
/** Each change of a fault makes a new object, so a client can tell whether one happened during its write. */
const states = cluster.nodes.map(() => ({ fault: null as (typeof FAULTS)[number] | null }));
/** For each key, the last acknowledged value and the values of writes with an unknown outcome. */
const written = new Map<string, { last: string; unknown: string[] }>();
let valueCount = 0;

await administer(`BUCKET CREATE ${BUCKET} CONSISTENCY quorum REPLICAS 3`);
const failedShare = await underLoad("faults", async () => {
  const endMs = performance.now() + Number(values.minutes) * 60_000;
  const counts = await Promise.all([injectFaults(endMs), injectFaults(endMs)]);
  console.log(`seed ${values.seed}: ${counts[0] + counts[1]} faults`);
});
await Bun.sleep(Number(values["heal-seconds"]) * 1000);
const wrongCount = await compareOwners(cluster.nodes);

const survivors = cluster.nodes.filter((node) => !LOST.includes(node));
await until(async () => (await Promise.all(cluster.nodes.map(isConnected))).every(Boolean));
await cluster.leader();
const failedInRemoval = await underLoad("removal", async () => {
  await Bun.sleep(2_000);
  for (const node of LOST) setFault(node, "kill");
  await Promise.all(LOST.map((node) => cluster.kill(node)));
  const startMs = performance.now();
  for (const node of LOST) await administer(`MEMBER REMOVE n${node + 1} FORCE`);
  await until(async () => (await cluster.status(0))?.members.length === survivors.length && isSettled(), 180_000);
  console.log(`two nodes removed, and the ring settled, in ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
});
await Bun.sleep(2_000);
const wrongAfterRemoval = await compareOwners(survivors, true);
process.exitCode = failedShare < FAILED_SHARE_MAX && wrongCount + failedInRemoval + wrongAfterRemoval === 0 ? 0 : 1;

/** Repeats the command while leaders are elected. */
async function administer(line: string): Promise<void> {
  using client = await cluster.client([0]);
  await until(async () => {
    const answer = await said(client, line);
    if (answer.startsWith("-")) console.log(`${line}: ${answer}`);
    return !answer.startsWith("-");
  }, 60_000);
}

async function isConnected(node: number): Promise<boolean> {
  return (await cluster.status(node))?.members.every(({ connected }) => connected) === true;
}

async function isSettled(): Promise<boolean> {
  using client = await cluster.client([0]);
  return /^quorum_hosts:3\r\nquorum_moving:0/m.test(await said(client, "INFO envelopedb"));
}

function setFault(node: number, fault: (typeof FAULTS)[number] | null): void {
  states[node] = { fault };
  for (const from of cluster.nodes) {
    for (const to of cluster.nodes.filter((other) => other !== from)) {
      const faults = [states[from]!.fault, states[to]!.fault];
      const link = cluster.links.link(from, to);
      if (faults.includes("cut")) link.cut();
      else if (faults.includes("swallow")) link.swallow();
      else if (faults.includes("hold")) link.hold();
      else link.heal();
    }
  }
}

/** Disturbs one node after another, and returns the number of faults. */
async function injectFaults(endMs: number): Promise<number> {
  let count = 0;
  for (; performance.now() < endMs; count++) {
    await Bun.sleep(between(500, 4_000));
    const node = pick(cluster.nodes.filter((one) => states[one]!.fault === null));
    const fault = pick(FAULTS);
    setFault(node, fault);
    if (fault === "kill") await cluster.kill(node);
    if (fault === "stop") cluster.signal(node, "SIGSTOP");
    await Bun.sleep(between(2_000, 12_000));
    if (fault === "kill") await cluster.restart(node);
    if (fault === "stop") cluster.signal(node, "SIGCONT");
    // A node is connected when it and the other sound nodes have found each other again.
    const isBack = async (): Promise<boolean> => {
      const sound = cluster.nodes.filter((one) => one === node || states[one]!.fault === null);
      // A connection that has lost bytes stays dead until one of its ends gives it up.
      const links = sound.filter((one) => one !== node).flatMap((one) => cluster.links.both(node, one));
      if (links.some(({ deadCount }) => deadCount > 0)) return false;
      const lists = await Promise.all(sound.map(async (one) => (await cluster.status(one))?.members ?? []));
      return lists.every((list) => sound.every((one) => list.some((m) => m.name === `n${one + 1}` && m.connected)));
    };
    setFault(node, "stop");
    await until(isBack, 60_000);
    setFault(node, null);
  }
  return count;
}

/** Runs the clients during `work`, and returns the share of writes through a connected node that failed. */
async function underLoad(title: string, work: () => Promise<void>): Promise<number> {
  const times: number[] = [];
  const failures = new Map<string, number>();
  let isOver = false;
  const runClient = async (_: unknown, id: number): Promise<void> => {
    const connections = new Map<number, RespClient>();
    while (!isOver) {
      await Bun.sleep(THINK_MS);
      // Nodes that are cut off get writes too, so that the owners come to differ.
      const node = pick(cluster.nodes.filter((one) => !["kill", "stop"].includes(states[one]!.fault ?? "")));
      const [before, startMs] = [states[node]!, performance.now()];
      const answer = await write(connections, node, `${id}:${between(0, KEYS_OF_CLIENT)}`);
      if (before.fault !== null || states[node] !== before) continue;
      times.push(performance.now() - startMs);
      if (answer.startsWith("-")) failures.set(answer, (failures.get(answer) ?? 0) + 1);
    }
    for (const client of connections.values()) client.close();
  };
  const clients = Array.from({ length: Number(values.clients) }, runClient);
  await work().finally(() => (isOver = true));
  await Promise.all(clients);
  const failedCount = [...failures.values()].reduce((sum, count) => sum + count, 0);
  const share = failedCount / times.length;
  times.sort((a, b) => a - b);
  const [median, p99, longest] = [0.5, 0.99, 1].map((part) => times[Math.ceil(part * times.length) - 1]!.toFixed(0));
  console.log(`${title}: ${failedCount} of ${times.length} writes failed (${(100 * share).toFixed(3)} %)`);
  console.log(`  median ${median} ms, p99 ${p99} ms, longest ${longest} ms`);
  for (const [answer, count] of failures) console.log(`  ${count} × ${answer}`);
  return share;
}

/** The connections of a client are those of the node's present process. */
async function write(connections: Map<number, RespClient>, node: number, key: string): Promise<string> {
  const value = random.chance(0.2) ? "nil" : `v${++valueCount}`;
  const history = written.getOrInsert(key, { last: "nil", unknown: [] });
  const pid = cluster.pid(node);
  let answer: string;
  try {
    if (!connections.has(pid)) connections.set(pid, await clientAt(cluster, node, "one"));
    answer = await said(connections.get(pid)!, value === "nil" ? `DEL ${key}` : `SET ${key} ${value}`);
  } catch (cause) {
    connections.get(pid)?.close();
    connections.delete(pid);
    answer = `-UNKNOWN ${(cause as Error).message}`;
  }
  if (!answer.startsWith("-")) history.last = value;
  else if (!answer.startsWith("-NOQUORUM")) history.unknown.push(value);
  return answer;
}

/** Returns the number of wrong keys. A write that only lost disks had is gone, which ONE allows. */
async function compareOwners(nodes: readonly number[], hasLostDisks = false): Promise<number> {
  const keys = [...written.keys()];
  const copies = await copiesOf(cluster, nodes, keys);
  const unequal = keys.filter((_, place) => copies[place]!.length !== 3 || new Set(copies[place]).size !== 1);
  const outdated = keys.filter((key, place) => {
    const { last, unknown } = written.get(key)!;
    return ![last, ...unknown].includes(copies[place]![0]!);
  });
  console.log(
    `${keys.length} keys: ${unequal.length} without three equal owners, ${outdated.length} without their last write`,
  );
  for (const key of [...unequal, ...outdated].slice(0, 10))
    console.log(key, copies[keys.indexOf(key)], written.get(key));
  return unequal.length + (hasLostDisks ? 0 : outdated.length);
}

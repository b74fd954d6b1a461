/** The faults of a soak, one at a time. They are dealt from a shuffled deck, so that every kind comes soon. */
import { NODE_FAULTS, type NodeFault } from "../process/faults/node-faults.ts";
import type { SmallDisk } from "../process/faults/small-disk.ts";
import { Random } from "../../src/core/random.ts";
import { Resp } from "./ports.ts";
import type { Run } from "./run.ts";

/** This node is never ended after the upgrade, so its memory and descriptors show leaks. It suffers all other faults. */
export const STEADY = 0;
const ENDING = ["kill", "kill two", "restart"];
const BALLAST = "x".repeat(60_000);
const BALLAST_WRITES = 40;

function faultsOf(run: Run, disks: readonly SmallDisk[]): Record<string, NodeFault> {
  const others = (nodes: readonly number[]) => nodes.filter((node) => node !== STEADY);
  const faults: Record<string, NodeFault> = {
    ...NODE_FAULTS,
    "kill two": {
      begin: async (cluster) => void (await Promise.all(others(cluster.nodes).map((node) => cluster.kill(node)))),
      end: async (cluster) => void (await Promise.all(others(cluster.nodes).map((node) => cluster.restart(node)))),
    },
    restart: {
      begin: async (cluster, victim) => void (await cluster.end(victim, "SIGTERM")),
      end: (cluster, victim) => cluster.restart(victim),
    },
  };
  if (disks.length === 0) return faults;
  const ballast = new Resp(run, "0");
  const filling = (chosen: (victim: number) => readonly SmallDisk[]): NodeFault => ({
    async begin(_, victim) {
      for (const disk of chosen(victim)) disk.fillUp(0);
      // The paced clients alone would take many seconds to use up the space that the nodes have reserved.
      for (let i = 0; i < BALLAST_WRITES; i++) {
        const { fate } = await run.attempt("ballast", () => ballast.ask("SET", `ballast:${i % 8}`, BALLAST));
        if (fate !== "done") break;
      }
    },
    async end(_, victim) {
      for (const disk of chosen(victim)) disk.removeFiller(0);
    },
  });
  return { ...faults, "full disk": filling((victim) => [disks[victim]!]), "all disks full": filling(() => disks) };
}

/** Returns how often each fault was injected. The seed decides their order, victims and lengths. */
export async function injectFaults(run: Run, disks: readonly SmallDisk[], endSeconds: number) {
  const { cluster } = run;
  const random = new Random(run.options.seed + 1);
  const faults = faultsOf(run, disks);
  const counts = new Map<string, number>();
  let deck: string[] = [];
  while (run.seconds < endSeconds && !run.hasFailed) {
    if (deck.length === 0) deck = [...Object.keys(faults), "kill", "kill"];
    const name = deck.splice(random.below(deck.length), 1)[0]!;
    const victim = random.pick(cluster.nodes.filter((node) => node !== STEADY || !ENDING.includes(name)));
    const [faultMs, calmMs] = [random.between(1_000, 8_000), random.between(0, 4_000)];
    const title = ["kill two", "all disks full"].includes(name) ? name : `${name} n${victim + 1}`;
    run.say(`${title} for ${(faultMs / 1000).toFixed(1)} s`);
    await faults[name]!.begin(cluster, victim);
    await Bun.sleep(faultMs);
    await faults[name]!.end(cluster, victim);
    await run.served(title);
    counts.set(name, (counts.get(name) ?? 0) + 1);
    await Bun.sleep(Math.max(0, Math.min(calmMs, (endSeconds - run.seconds) * 1000)));
  }
  return counts;
}

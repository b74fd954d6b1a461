/** The standard program must do the work that a row names, on the keys that the comparison has written. */
import { expect, test } from "bun:test";
import { Contestant, HAS_BENCHMARK_PROGRAM } from "../../bench/compare/contestant.ts";
import type { Traffic } from "../../bench/compare/generator.ts";
import type { Plan } from "../../bench/compare/row.ts";
import { standard } from "../../bench/compare/standard-generator.ts";
import { BENCHMARK_PROGRAM } from "../../bench/support/redis-benchmark.ts";
import { ask, startKvrocks, startNodes, startReplicatedValkey } from "../../bench/support/servers.ts";
import { until } from "../until.ts";

const KEYS = 1_000;
const PLAN: Plan = { rounds: 1, seconds: 1, scale: 1, peers: new Set(), nodeFlags: [] };

test.skipIf(!HAS_BENCHMARK_PROGRAM)(
  "the program overwrites the filled keys with values of the row's size, and runs the script",
  async () => {
    const node = await startNodes();
    using contestant = new Contestant(node, { keys: KEYS, valueBytes: 33 }, PLAN);
    await contestant.fill();
    const send = (traffic: Partial<Traffic>) =>
      contestant.generate(standard({ mix: "set", clients: 5, depth: 4, requests: 20 * KEYS, ...traffic }));
    await node.command(["SET", "key:000000000007", "short"]);
    expect(await send({})).toMatchObject({ program: BENCHMARK_PROGRAM, requests: 20 * KEYS });
    expect(await node.command(["GET", "key:000000000007"])).toHaveLength(33);
    await send({ compound: "mset", requests: 100 });
    expect(await node.command(["DBSIZE"])).toBe(String(KEYS));
    await send({ compound: "script", requests: 100 });
    expect(Number(await node.command(["DBSIZE"]))).toBeGreaterThan(KEYS);
  },
  120_000,
);

const SETS = standard({ mix: "set", clients: 5, depth: 1, requests: 100 });

test.skipIf(BENCHMARK_PROGRAM !== "valkey-benchmark" || Bun.which("valkey-server") === null)(
  "a SET of the replicated Valkey counts once, and only when a replica has synced it",
  async () => {
    const server = await startReplicatedValkey();
    using contestant = new Contestant(server, { keys: KEYS, valueBytes: 33 }, PLAN);
    const info = async () => (await ask(server.ports[0], "INFO all"))[0];
    await ask(server.ports[0], "CONFIG RESETSTAT");
    for (const pid of server.pids.slice(1)) process.kill(pid, "SIGSTOP");
    const sending = contestant.generate(SETS);
    await until(async () => /^blocked_clients:5\b/m.test(await info()));
    expect(await info()).toContain("cmdstat_set:calls=5,");
    process.kill(server.pids[1], "SIGCONT");
    expect(await sending).toMatchObject({ requests: 100 });
    expect(await info()).toContain("cmdstat_set:calls=100,");
    expect(await ask(server.ports[0], "SET a b", server.confirmation)).toEqual(["OK", "1 1"]);
  },
);

test.skipIf(Bun.which("kvrocks") === null)("Kvrocks syncs, and gets other workers for reads", async () => {
  const server = await startKvrocks(true);
  using contestant = new Contestant(server, { keys: KEYS, valueBytes: 33 }, PLAN);
  const setting = async (name: string) => (await ask(server.ports[0], `CONFIG GET ${name}`))[0].split(" ")[1];
  await contestant.fill();
  await contestant.generate(standard({ ...SETS, mix: "get" }));
  expect(await setting("workers")).toBe(String(2 * navigator.hardwareConcurrency));
  await contestant.generate(SETS);
  expect([await setting("workers"), await setting("rocksdb.write_options.sync")]).toEqual(["128", "yes"]);
});

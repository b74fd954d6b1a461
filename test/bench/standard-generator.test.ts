/** The standard program must do the work that a row names, on the keys that the comparison has written. */
import { expect, test } from "bun:test";
import { Contestant, HAS_BENCHMARK_PROGRAM } from "../../bench/compare/contestant.ts";
import type { Traffic } from "../../bench/compare/generator.ts";
import type { Plan } from "../../bench/compare/row.ts";
import { standard } from "../../bench/compare/standard-generator.ts";
import { BENCHMARK_PROGRAM } from "../../bench/support/redis-benchmark.ts";
import { startNodes } from "../../bench/support/servers.ts";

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

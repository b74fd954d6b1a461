/**
 * Real nodes stay within their plan under random loads (random-loads.ts), and neither refuse nor close a client.
 * To explore the limits of the plan, set the work of a seed in EDB_MEMORY_WORK_MIB, and EDB_MEMORY_NODES=3.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { Random } from "../../src/core/random.ts";
import { TestCluster } from "../process/test-cluster.ts";
import { CountingClient } from "./counting-clients.ts";
import { randomLoads } from "./random-loads.ts";
import { type Pace, slowLink } from "./slow-link.ts";
import { LONG, MANY, storingCollections, storingStrings, WIDE } from "./stored-data.ts";
import { scaled } from "../scale.ts";
import { FIRST_SEED } from "../seed.ts";

const MIB = 1024 * 1024;
const PLAN_MIB = 512;
const SAMPLE_MS = 10;
const SEED_MS_MAX = 900_000;
const WORK_BYTES = Number(process.env["EDB_MEMORY_WORK_MIB"] ?? 24) * MIB;
const NODE_COUNT = Number(process.env["EDB_MEMORY_NODES"] ?? 1);
/** Clients share their keys, and a command may pass a limit or be unfit for its way. Such errors are no faults. */
const FAULT = /BUSY|OVERLOADED|UNKNOWN|UNAVAILABLE|TRYAGAIN|DEADLINE|PROTOCOL|connection|socket/;
/** No time limit ends a request on a slow machine. */
const PATIENCE = ["--request-timeout-ms", "170000", "--script-time-ms", "170000", "--election-ms", "5000"];
/** The clients of a load are direct, send their requests in parts, or have 32 Mbit/s each. */
const PACES: readonly (Pace | null)[] = [null, { pieceBytes: 12_000, pauseMs: 1 }, { pieceBytes: 64_000, pauseMs: 16 }];
const HAS_FIGURES = existsSync("/proc/self/status");

let cluster: TestCluster;
const placeOf = (node: number) => ({
  client: `127.0.0.1:${cluster.clientPorts[node]}`,
  http: cluster.httpAddressOf(node),
});

function anonymousMib(node: number): number {
  return Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${cluster.pid(node)}/status`, "utf8"))[1]) / 1024;
}

beforeAll(async () => {
  const flags = ["--memory-bytes", `${PLAN_MIB}MiB`, "--durability", "os", ...PATIENCE];
  cluster = await TestCluster.start({ nodes: NODE_COUNT, shards: 2, flags });
  using client = await CountingClient.open(placeOf(0).client);
  for (const shape of [WIDE, MANY]) {
    const index = "FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC";
    const start = [`BUCKET CREATE ${shape.bucket} PLACEMENT single`, `USE ${shape.bucket}`, index];
    const data = [...storingStrings(shape), ...storingCollections(shape), ["SET", "long", LONG]];
    for (const command of [...start.map((text) => text.split(" ")), ...data])
      expect((await client.commands(command)()).error).toBeNull();
  }
}, SEED_MS_MAX);

afterAll(() => cluster.stop());

for (let seed = FIRST_SEED; seed < FIRST_SEED + scaled(3); seed++) {
  const check = async (): Promise<void> => {
    const random = new Random(seed);
    const loads = randomLoads(random, WORK_BYTES);
    let peakMib = 0;
    const sample = (): void => {
      peakMib = Math.max(peakMib, ...cluster.nodes.map(anonymousMib));
    };
    using _ = setInterval(sample, SAMPLE_MS);
    const faults = new Set<string>();
    using links = new DisposableStack();
    const places = await Array.fromAsync(loads, async (_load, i) => {
      const { client, http } = placeOf(random.below(NODE_COUNT));
      const pace = PACES[(seed + i) % PACES.length];
      const via = async (address: string) =>
        pace === null ? address : links.use(await slowLink(address, pace)).address;
      return { client: await via(client), http: await via(http) };
    });
    const clients = loads.flatMap(({ name, clientCount, run }, i) => {
      const place = places[i];
      return Array.from({ length: clientCount }, async () => {
        const error = await run(place).catch((cause) => `the connection has failed: ${cause}`);
        if (error !== null && FAULT.test(error)) faults.add(`${name}: ${error.slice(0, 200)}`);
      });
    });
    await Promise.all(clients);
    sample();
    const names = loads.map(({ name, clientCount }) => `${clientCount} × ${name}`).join(" + ");
    if (process.env["EDB_MEMORY_FIGURES"] === "1") console.log(`${Math.ceil(peakMib)} MiB: ${names}`);
    expect([...faults], names).toEqual([]);
    expect(peakMib, names).toBeLessThanOrEqual(PLAN_MIB);
  };
  test.if(HAS_FIGURES)(`the loads of seed ${seed} stay within the plan`, check, SEED_MS_MAX);
}

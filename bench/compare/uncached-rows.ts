/**
 * The rows of data beyond memory, beside Kvrocks. Before each row the servers restart with an empty page cache. The
 * keys that are asked for lie more than a block apart, and each is asked for once, so every request needs the disk.
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { until } from "../../test/until.ts";
import { evict, readCount } from "../support/device.ts";
import { processorMicros, scratchDirectory, untilIdle } from "../support/processes.ts";
import { ask, type Server, startKvrocksIn, startNodes } from "../support/servers.ts";
import { figure } from "../support/table.ts";
import { median, medians, takeTurns } from "../support/turns.ts";
import { type Plan, type Row, type Suite, steadyTurns } from "./row.ts";

const CLIENTS = 50;
const TURN_REQUESTS = 2_500;
const WARM_UP_TURNS = 2;
/** Each group has a counter, a hash and these strings, which together exceed Kvrocks's default block of 16 KiB. */
const STRINGS = 6;
const STRING_BYTES = 3_000;
const FILL_GROUPS = 100;
const SET_PAUSE_MS = 20;
/** A prime above every number of groups, so that its multiples visit each group once. */
const STRIDE = 179_424_673;

/** A worker of Kvrocks waits for one read at a time. */
const KVROCKS_FLAGS = {
  "": ["--workers", "128", "--rocksdb.enable_pipelined_write", "yes", "--rocksdb.block_size", "4096"],
  " with its defaults": [],
};

const REQUESTS = {
  get: (group: number) => ["GET", `${group}:0`],
  hget: (group: number) => ["HGET", `${group}:hash`, "field"],
  incr: (group: number) => ["INCR", `${group}:count`],
};

type Request = readonly (string | Uint8Array)[];
type Sample = Record<"rate" | "micros" | "reads" | "setMs", number>;

interface Store extends Disposable {
  readonly name: string;
  readonly directory: string;
  readonly server: Server;
  /** Moves all data into one run of tables. */
  compact(): Promise<unknown>;
  restartUncached(): Promise<void>;
}

export const UNCACHED: Suite<Row & { readonly request: (group: number) => Request }> = {
  rows: Object.entries(REQUESTS).map(([name, request]) => ({
    name: `uncached-${name}`,
    work: `${name.toUpperCase()} of keys that are only on disk`,
    unit: "/s",
    goal: 1,
    request,
  })),
  async *run(selected, plan) {
    using started = new DisposableStack();
    const stores = [started.use(await ownStore(plan))];
    for (const [suffix, flags] of plan.peers.has("kvrocks") ? Object.entries(KVROCKS_FLAGS) : [])
      stores.push(started.use(await kvrocksStore(suffix, flags)));
    const turnRequests = Math.ceil(TURN_REQUESTS * plan.scale);
    const groupCount = (WARM_UP_TURNS + plan.rounds) * turnRequests;
    await Promise.all(stores.map((store) => fill(store, groupCount)));
    for (const row of selected) {
      const all = Array.from({ length: groupCount }, (_, i) => row.request((i * STRIDE) % groupCount));
      const unsent = new Map<Store, Request[]>();
      const restart = async (): Promise<void> => {
        await Promise.all(stores.map((store) => store.restartUncached()));
        for (const store of stores) unsent.set(store, [...all]);
        await takeTurns(stores, WARM_UP_TURNS, turn);
      };
      const turn = async (store: Store): Promise<Sample> => {
        // Repeated rounds use up the uncached keys of all stores at the same time.
        if (unsent.get(store)!.length === 0) await restart();
        return await measure(store, unsent.get(store)!.splice(0, turnRequests));
      };
      await restart();
      const figures = (await steadyTurns(stores, plan, turn)).map((samples, i) => {
        const { micros, reads, setMs } = medians(samples);
        const counted = Number.isNaN(reads) ? "uncounted" : reads.toFixed(1);
        const remark = `${counted} reads each, SET beside them ${figure(setMs)} ms`;
        return { contestant: stores[i]!.name, values: samples.map(({ rate }) => rate), serverMicros: micros, remark };
      });
      yield { row, figures };
    }
  },
};

async function ownStore(plan: Plan): Promise<Store> {
  // The scrubber would fill the page cache during the turns of the peers.
  const server = await startNodes({ flags: ["--scrub-bytes-per-second", "0", ...plan.nodeFlags] });
  const directory = server.cluster.dataOf(0);
  return {
    name: server.name,
    directory,
    server,
    compact: () => ask(server.ports[0]!, "FLUSH", "MERGE"),
    async restartUncached() {
      await server.cluster.end(0, "SIGTERM");
      evict(directory);
      await server.cluster.restart(0);
    },
    [Symbol.dispose]: () => server[Symbol.dispose](),
  };
}

async function kvrocksStore(suffix: string, flags: readonly string[]): Promise<Store> {
  const directory = scratchDirectory();
  const start = () => startKvrocksIn(directory.path, ["--rocksdb.write_options.sync", "yes", ...flags]);
  let server = await start();
  return {
    name: server.name + suffix,
    directory: directory.path,
    get server() {
      return server;
    },
    async compact() {
      await ask(server.ports[0]!, "COMPACT");
      while ((await ask(server.ports[0]!, "INFO rocksdb"))[0]!.includes("is_compacting:yes")) await Bun.sleep(200);
    },
    async restartUncached() {
      server[Symbol.dispose]();
      await until(() => !existsSync(`/proc/${server.pids[0]}`));
      evict(directory.path);
      server = await start();
    },
    [Symbol.dispose]() {
      server[Symbol.dispose]();
      directory[Symbol.dispose]();
    },
  };
}

async function fill(store: Store, groupCount: number): Promise<void> {
  using client = await connect(store.server);
  for (let first = 0; first < groupCount; first += FILL_GROUPS) {
    const writes: Request[] = [];
    for (let group = first; group < Math.min(groupCount, first + FILL_GROUPS); group++) {
      const strings = Array.from({ length: STRINGS }, (_, i) => [`${group}:${i}`, randomBytes(STRING_BYTES)]);
      writes.push(["MSET", `${group}:count`, "1", ...strings.flat()], ["HSET", `${group}:hash`, "field", "value"]);
    }
    // Kvrocks would sync each command of a plain pipeline.
    await send(client, ["MULTI"], ...writes, ["EXEC"]);
  }
  await store.compact();
  await untilIdle(store.server.pids);
}

/** Sends the requests from all clients, and now and then a SET from one more. */
async function measure({ server, directory }: Store, requests: Request[]): Promise<Sample> {
  using open = new DisposableStack();
  const clients: RespClient[] = [];
  for (let i = 0; i < CLIENTS; i++) clients.push(open.use(await connect(server)));
  const writer = open.use(await connect(server));
  const count = requests.length;
  const before = { micros: processorMicros(server.pids), reads: readCount(directory), ms: performance.now() };
  const setTimes: number[] = [];
  const sendSets = async (): Promise<void> => {
    for (; requests.length > 0; await Bun.sleep(SET_PAUSE_MS)) {
      const startMs = performance.now();
      await send(writer, ["SET", "beside", "1"]);
      setTimes.push(performance.now() - startMs);
    }
  };
  let endMs = 0;
  const sendRequests = async (client: RespClient): Promise<void> => {
    while (requests.length > 0) await send(client, requests.pop()!);
    endMs = performance.now();
  };
  await Promise.all([sendSets(), ...clients.map(sendRequests)]);
  return {
    rate: (1000 * count) / (endMs - before.ms),
    micros: (processorMicros(server.pids) - before.micros) / count,
    reads: (readCount(directory) - before.reads) / count,
    setMs: median(setTimes),
  };
}

function connect({ ports }: Server): Promise<RespClient> {
  return RespClient.connect({ targets: parseTargets(`127.0.0.1:${ports[0]}`), protocol: 2, replyTimeoutMs: 60_000 });
}

/** Throws at an error or a missing key. */
async function send(client: RespClient, ...requests: readonly Request[]): Promise<void> {
  for (const [i, reply] of (await client.pipeline(requests)).entries())
    if (reply.kind === "error" || reply.kind === "null")
      throw new Error(`${requests[i]![0]} was answered with ${JSON.stringify(reply)}`);
}

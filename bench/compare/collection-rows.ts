/** The rows of commands on collections, which redis-benchmark sends. */
import { redisBenchmark, SPREAD_HSET } from "../support/redis-benchmark.ts";
import type { Server } from "../support/servers.ts";
import type { Turn } from "../support/turns.ts";
import { measureRates, startAll } from "./rates.ts";
import { type Row, type Suite, scaled } from "./row.ts";

interface Load {
  readonly command: string;
  /** Runs before each turn as often as the command, or once with `fillCount` requests. */
  readonly fill?: string;
  readonly fillCount?: number;
  readonly isReadOnly?: true;
  /** The range of each random number in the command. */
  readonly keys?: number;
  /** For 1 and 16 deep. */
  readonly goals?: readonly (number | undefined)[];
}

const HSET = "hset hash field:__rand_int__ value";
const LOADS: Readonly<Record<string, Load>> = {
  hset: { command: HSET, goals: [undefined, 0.45] },
  hget: {
    command: "hget hash field:__rand_int__",
    fill: HSET,
    fillCount: 200_000,
    isReadOnly: true,
    goals: [0.9, 0.4],
  },
  lpush: { command: "lpush pushed element", goals: [undefined, 0.4] },
  lpop: { command: "lpop list", fill: "lpush list element" },
  lrange: { command: "lrange range 0 99", fill: "lpush range element", fillCount: 1000, isReadOnly: true },
  sadd: { command: "sadd set member:__rand_int__" },
  zadd: { command: "zadd zset __rand_int__ member:__rand_int__", goals: [undefined, 0.35] },
  zpopmin: { command: "zpopmin popped", fill: "zadd popped __rand_int__ member:__rand_int__" },
  xadd: { command: "xadd stream * field value" },
};
const SPREAD_KEYS = SPREAD_HSET.keys;
const SPREAD_LOADS: Readonly<Record<string, Load>> = {
  hset: { command: SPREAD_HSET.command, goals: [0.7] },
  zadd: { command: "zadd zset:__rand_int__ __rand_int__ member:__rand_int__" },
  lpush: { command: "lpush list:__rand_int__ element" },
  sadd: { command: "sadd set:__rand_int__ member:__rand_int__" },
};
const FIRST_RATE = 20_000;

const COMMANDS: Suite<Row & { readonly load: Load; readonly depth: number }> = {
  rows: Object.entries(LOADS).flatMap(([name, load]) =>
    [1, 16].map((depth, i) => {
      const work = `${name.toUpperCase()}${name === "lrange" ? " of 100" : ""}, ${depth} deep`;
      return { name: `${name}-${depth}`, work, unit: "/s", goal: load.goals?.[i], load, depth };
    }),
  ),
  async *run(selected, plan) {
    using started = new DisposableStack();
    const servers = await startAll({}, plan, started);
    for (const row of selected) {
      const { command, fill, fillCount, keys = 100_000 } = row.load;
      const fillWith = (server: Server, requests: number): Promise<Turn> =>
        redisBenchmark(server, { command: fill!, requests, depth: 64, keys: fillCount ? 100_000 : 2e9 });
      for (const server of servers) await server.prepareFor?.(false);
      if (fillCount !== undefined) for (const server of servers) await fillWith(server, scaled(fillCount, plan));
      if (row.load.isReadOnly) for (const server of servers) await server.prepareFor?.(true);
      // Each turn has as many requests as the last one of that server would have done in its time.
      const rates = new Map<Server, number>();
      yield await measureRates(row, servers, plan, async (server) => {
        const requests = Math.ceil(plan.seconds * (rates.get(server) ?? FIRST_RATE));
        if (fill !== undefined && fillCount === undefined) await fillWith(server, requests + 50 * row.depth);
        const figures = await redisBenchmark(server, { command, requests, keys, depth: row.depth });
        rates.set(server, figures.rate);
        return figures;
      });
    }
  },
};

const SPREAD: typeof COMMANDS = {
  rows: Object.entries(SPREAD_LOADS).map(([name, load]) => ({
    name: `spread-${name}`,
    work: `${name.toUpperCase()} over ${SPREAD_KEYS.toLocaleString("en")} keys`,
    unit: "/s",
    goal: load.goals?.[0],
    load: { ...load, keys: SPREAD_KEYS },
    depth: 1,
  })),
  run: COMMANDS.run,
};

export const COLLECTIONS: readonly Suite[] = [COMMANDS, SPREAD];

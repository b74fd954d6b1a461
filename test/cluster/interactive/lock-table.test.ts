/** Random transactions over the lock tables of three shards: locks exclude each other, nothing deadlocks and nothing starves. */
import { expect, test } from "bun:test";
import { lockName, rangeLockName } from "../../../src/cluster/interactive/lock-call-format.ts";
import { type LockOwner, WaitDieTable } from "../../../src/cluster/interactive/wait-die-table.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { keyBounds, prefixOfRange } from "../../../src/core/key-bounds.ts";
import { Random } from "../../../src/core/random.ts";
import { newSeed } from "../../seed.ts";
import { scaled } from "../../scale.ts";

interface Runner {
  readonly owner: LockOwner;
  readonly plan: readonly { readonly table: WaitDieTable; readonly wanted: Map<string, boolean> }[];
  granted: number;
  state: "running" | "waiting" | "dead" | "done";
}

/** The last two keys are cut in their names. */
const KEYS = ["", "a", "a:b", `b${"x".repeat(130)}`, `c${"x".repeat(130)}`].map(utf8);
/** The keys that each name locks. The bucket is the number of the shard. */
const COVERED = new Map<string, readonly string[]>();

function anyName(random: Random, bucket: number): string {
  const first = random.below(KEYS.length);
  const isRange = random.chance(0.3);
  const end = isRange ? random.between(first + 1, KEYS.length) : first + 1;
  const low = KEYS[first]!;
  const name = isRange ? rangeLockName(bucket, { low, high: KEYS[end] ?? null }) : lockName(bucket, low);
  COVERED.set(
    name,
    Array.from({ length: end - first }, (_, at) => `${bucket}/${first + at}`),
  );
  return name;
}

function hasCycle(tables: readonly WaitDieTable[]): boolean {
  let edges = tables.flatMap((table) =>
    [...table.rows()].flatMap(({ owner, waitsFor }) => (waitsFor ?? []).map((to) => ({ from: owner.id, to }))),
  );
  for (;;) {
    const waiting = new Set(edges.map(({ from }) => from));
    const rest = edges.filter(({ to }) => waiting.has(to));
    if (rest.length === edges.length) return rest.length > 0;
    edges = rest;
  }
}

/** Judged by the answers, not by the tables. */
function hasClash(runners: readonly Runner[]): boolean {
  const held = runners.flatMap(({ owner, plan, granted }) =>
    plan
      .slice(0, granted)
      .flatMap(({ wanted }) =>
        [...wanted].flatMap(([lock, alone]) => COVERED.get(lock)!.map((name) => ({ owner, name, alone }))),
      ),
  );
  return held.some((a) => a.alone && held.some((b) => a.name === b.name && a.owner !== b.owner));
}

function run(seed: number): number {
  const random = new Random(seed);
  const tables = [new WaitDieTable(), new WaitDieTable(), new WaitDieTable()];
  const runners = Array.from({ length: 8 }, (_, i): Runner => {
    const plan = Array.from({ length: random.between(1, 4) }, () => {
      const shard = random.below(tables.length);
      const wanted = new Map([0, 1].map(() => [anyName(random, shard), random.chance(0.5)]));
      return { table: tables[shard]!, wanted };
    });
    return { owner: { id: `t${i}`, beganMs: random.below(5) }, plan, granted: 0, state: "running" };
  });
  let deaths = 0;
  for (let step = 0; runners.some(({ state }) => state !== "done"); step++) {
    const ready = runners.filter(({ state }) => state === "running" || state === "dead");
    if (ready.length === 0 || step > 5_000) throw new Error(`no progress, seed ${seed}`);
    const runner = ready[random.below(ready.length)]!;
    const next = runner.plan[runner.granted];
    if (next === undefined || runner.state === "dead") {
      runner.state = next === undefined ? "done" : "running";
      runner.granted = 0;
      for (const table of tables) table.release(runner.owner.id);
    } else {
      runner.state = "waiting";
      const answer = (outcome: string): void => {
        runner.state = outcome === "granted" ? "running" : "dead";
        if (outcome === "granted") runner.granted += 1;
        else deaths += 1;
      };
      next.table.acquire({ owner: runner.owner, isHolding: runner.granted > 0, wanted: next.wanted, answer });
    }
    if (hasCycle(tables)) throw new Error(`a cycle, seed ${seed}`);
    if (hasClash(runners)) throw new Error(`an exclusive lock has two holders, seed ${seed}`);
  }
  expect(tables.map((table) => table.size + [...table.rows()].length)).toEqual([0, 0, 0]);
  return deaths;
}

test("the wait-for graph never has a cycle, and every transaction ends", () => {
  const first = newSeed();
  let deaths = 0;
  for (let seed = first; seed < first + scaled(200); seed++) deaths += run(seed);
  expect(deaths).toBeGreaterThan(scaled(100));
});

test("later readers do not overtake a waiting writer", () => {
  const table = new WaitDieTable();
  const granted: string[] = [];
  for (const [beganMs, id] of ["reader", "writer", "late reader"].entries()) {
    const wanted = new Map([["k", id === "writer"]]);
    table.acquire({ owner: { id, beganMs }, isHolding: false, wanted, answer: () => granted.push(id) });
  }
  table.release("reader");
  expect(granted).toEqual(["reader", "writer"]);
});

test("a range excludes only its own keys, in its own bucket", () => {
  const table = new WaitDieTable();
  const granted: string[] = [];
  const range = (bucket: number, low: string, high: string | null) =>
    rangeLockName(bucket, { low: utf8(low), high: high === null ? null : utf8(high) });
  const names = [
    range(1, "b", "d"),
    range(2, "", null),
    range(1, "d", "e"),
    range(1, "a", "b"),
    lockName(20, utf8("c")),
  ];
  for (const [beganMs, id] of [...names, lockName(1, utf8("c")), lockName(2, utf8("z"))].entries()) {
    const wanted = new Map([[id, true]]);
    table.acquire({ owner: { id, beganMs }, isHolding: false, wanted, answer: () => granted.push(id) });
  }
  expect(granted).toEqual(names);
});

test("the prefix of a range is the longest that all its keys have", () => {
  const random = new Random(newSeed());
  const bytes = [0, 1, 2, 0xfe, 0xff];
  const longer = (keys: number[][]) => [[], ...keys.flatMap((key) => bytes.map((byte) => [byte, ...key]))];
  const bounds = longer(longer([[]])).map((key) => Uint8Array.from(key));
  for (let count = 0; count < 200; count++) {
    const [low, high] = [random.pick(bounds), random.pick([null, ...bounds])];
    if (high !== null && Buffer.compare(low, high) >= 0) continue;
    const covers = (length: number): boolean => {
      const end = keyBounds(low.subarray(0, length), null, null).high;
      return end === null || (high !== null && Buffer.compare(high, end) <= 0);
    };
    const longest = [2, 1, 0].find((length) => length <= low.length && covers(length));
    expect(prefixOfRange({ low, high })).toEqual(low.subarray(0, longest));
  }
});

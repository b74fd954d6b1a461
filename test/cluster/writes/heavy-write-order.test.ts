/** The order in which waiting writes are executed. */
import { expect, test } from "bun:test";
import { HeavyWrites } from "../../../src/cluster/writes/heavy-writes.ts";
import { Write } from "../../../src/cluster/api/write.ts";

/** The letter of a write's name is its connection. */
function queueOf(obstacles: Record<string, string | null>) {
  const executed: string[] = [];
  const asked: string[] = [];
  const pool = { reversalCount: 0 };
  const queue = new HeavyWrites({ after: () => undefined }, pool, {
    obstacleTo({ name }) {
      asked.push(name);
      return obstacles[name];
    },
    execute: ({ name }) => executed.push(name),
  });
  const orderings = { a: {}, b: {}, c: {}, d: {} };
  for (const name of Object.keys(obstacles)) queue.add({ name, ordering: orderings[name[0]], work: new Write() });
  const pump = () => {
    asked.length = 0;
    queue.pump();
    return executed.splice(0);
  };
  return { pump, asked, queue, pool };
}

test("a write that waits for the shard holds up all later ones", () => {
  const obstacles = { a1: null, b1: "shard", c1: null };
  const { pump } = queueOf(obstacles);
  expect(pump()).toEqual(["a1"]);
  obstacles.b1 = null;
  expect(pump()).toEqual(["b1", "c1"]);
});

test("a write that waits for memory holds up only its own connection", () => {
  const obstacles = { a1: "memory", b1: null, a2: null, c1: "memory", b2: null, d1: "shard", b3: null };
  const { pump, asked, queue } = queueOf(obstacles);
  expect(pump()).toEqual(["b1", "b2"]);
  expect([pump(), asked]).toEqual([[], ["a1", "d1"]]);
  Object.assign(obstacles, { a1: null, c1: null, d1: null });
  expect(pump()).toEqual(["a1", "a2", "c1", "d1", "b3"]);
  expect(queue.count).toBe(0);
});

test("when clients that do not read are closed, the last connection goes first, and each keeps its order", () => {
  const obstacles = { a1: "memory", b1: "memory", a2: "memory", c1: "memory", b2: "memory" };
  const { pump, pool } = queueOf(obstacles);
  expect(pump()).toEqual([]);
  pool.reversalCount += 1;
  obstacles.c1 = null;
  expect(pump()).toEqual(["c1"]);
  for (const name of Object.keys(obstacles)) obstacles[name] = null;
  expect(pump()).toEqual(["b1", "b2", "a1", "a2"]);
});

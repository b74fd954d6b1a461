/** `bench --scratch` fills its bucket also while the cluster has passing faults. */
import { expect, spyOn, test } from "bun:test";
import { type Behaviour, FakeServer } from "../fake-server.ts";
import { cli } from "../import/served-database.ts";

const KEYS = 5_000;

/** `behave` decides about the n-th SET. The result has the number of stored keys. */
async function fill(behave: (count: number) => Behaviour): Promise<{ code: number; err: string; keyCount: number }> {
  await using server = await FakeServer.start();
  let count = 0;
  server.behave = ([name]) => (name === "BUCKET" ? "+OK\r\n" : name === "SET" ? behave(++count) : "normal");
  const load = ["--clients", "1", "--ops", "1", "--reads", "1", "--value-bytes", "1", "--keys", String(KEYS)];
  const { code, err } = await cli("bench", "--target", server.address, "--scratch", ...load);
  return { code, err, keyCount: server.buckets.values().reduce((sum, values) => sum + values.size, 0) };
}

test("keys whose writes met a passing error or a lost connection are written again", async () => {
  const words = ["UNKNOWN", "TRYAGAIN", "BUSY", "NOQUORUM", "RATELIMIT"];
  const behave = (count: number): Behaviour =>
    count === 1_500 ? "hangUp" : count % 97 === 0 ? `-${words[count % words.length]} not now\r\n` : "normal";
  expect(await fill(behave)).toMatchObject({ code: 0, keyCount: KEYS });
});

test.each(["NOPERM", "DISKFULL", "QUOTA"])("%s ends it, because a repetition would not help", async (word) => {
  const behave = (count: number): Behaviour =>
    count === 1 ? "-UNKNOWN lost\r\n" : count === 9 ? `-${word} no\r\n` : "normal";
  expect(await fill(behave)).toMatchObject({ code: 1, err: expect.stringContaining(`not filled: ${word} no`) });
});

test("it gives up after a minute in which no key was written", async () => {
  let nowMs = 0;
  using _ = spyOn(performance, "now").mockImplementation(() => nowMs);
  const stuck = (count: number): Behaviour => {
    if (count > 1 && count <= KEYS) return "normal";
    nowMs += 25_000;
    return "-UNKNOWN lost\r\n";
  };
  expect(await fill(stuck)).toMatchObject({ code: 1, err: expect.stringContaining("not filled: UNKNOWN lost") });
  expect(nowMs).toBe(100_000);
});

/** Answers the BUCKET commands in turn. The result has their actions. */
async function create(...answers: Behaviour[]): Promise<{ code: number; err: string; actions: string[] }> {
  await using server = await FakeServer.start();
  const actions: string[] = [];
  server.behave = ([name, action]) => (name === "BUCKET" ? (answers[actions.push(action) - 1] ?? "+OK\r\n") : "normal");
  const { code, err } = await cli("bench", "--target", server.address, "--scratch", "--ops", "1", "--keys", "1");
  return { code, err, actions };
}

test.each<[string, Behaviour, Behaviour]>([
  ["an unknown outcome without an effect", "-UNKNOWN lost\r\n", "+OK\r\n"],
  ["an unknown outcome with an effect", "-UNKNOWN lost\r\n", "-ERR bucket b exists already\r\n"],
  ["a lost connection", "hangUp", "+OK\r\n"],
])("the creation of the bucket is repeated after %s", async (_, first, second) => {
  expect(await create(first, second)).toMatchObject({ code: 0, actions: ["CREATE", "CREATE", "DROP"] });
});

test("a refused creation is not repeated", async () => {
  const err = expect.stringContaining("failed: NOPERM no");
  expect(await create("-NOPERM no\r\n")).toEqual({ code: 1, err, actions: ["CREATE"] });
});

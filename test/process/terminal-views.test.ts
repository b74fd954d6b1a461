/** `top`, `explore` and `doctor`, in tmux and in pipes, on a cluster with a wrong clock and a low limit of open files. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { replyText } from "../../src/cli/resp/reply.ts";
import type { RespClient } from "../../src/cli/resp/resp-client.ts";
import { runMain } from "../cli/run-main.ts";
import { HAS_TMUX, openTerminal } from "../cli/terminal/tmux.ts";
import { MAIN, TestCluster } from "./test-cluster.ts";

const CONTROLS = "a\x1b]2;title\x07\x1b[2J\u202e";
const SHOWN_CONTROLS = String.raw`a\u{1b}]2;title\u{7}\u{1b}[2J\u{202e}`;

let cluster: TestCluster;
let client: RespClient;

const terminalWith = (words: string) =>
  openTerminal(`"${process.execPath}" "${MAIN}" ${words} --target ${cluster.targets}`, { CI: "true" });
const run = (words: string, env = {}) => runMain([...words.split(" "), "--target", cluster.targets], "", env);

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    shards: 2,
    workers: 0,
    descriptors: 1024,
    clockSkewMs: new Map([[0, -60_000]]),
  });
  client = await cluster.client([1]);
  await client.command("BUCKET", "CREATE", "shop");
  await client.command("USE", "shop");
  await client.command("MSET", "user:1:cart", '{"items":[7]}', "user:2:cart", "x".repeat(2000), CONTROLS, CONTROLS);
});
afterAll(async () => {
  client.close();
  await cluster.stop();
});

test("hot keys count each use once, on any node and in transactions", async () => {
  const other = await cluster.client([2]);
  const report = async () => JSON.parse(replyText(await client.command("BUCKET", "HOTKEYS", "0"))!);
  do await other.command("GET", "begun");
  while ((await report()).operations === 0);
  const lines = [
    "SET a 1",
    "GET a",
    "INCR a",
    "MSET a 1 b 2 c 3 d 4",
    "MGET a b c d",
    "MULTI",
    "GET a",
    "DEL a",
    "EXEC",
  ];
  await Promise.all(lines.map((line) => other.command(...line.split(" "))));
  other.close();
  const { distinctKeys, hottest } = await report();
  expect([distinctKeys, hottest[0]]).toEqual([5, { key: "a", isCut: false, reads: 3, writes: 4 }]);
  expect((await client.command("BUCKET", "HOTKEYS", "none")).kind).toBe("error");
});

test("with --json each prints one document", async () => {
  const commands = ["top --interval 0.1", "doctor", "explore --bucket shop", "explore --bucket shop --key user:1:cart"];
  const ended = await Promise.all(commands.map((words) => run(`${words} --json`)));
  expect(ended.map(({ code }) => code)).toEqual([0, 1, 0, 0]);
  const [top, doctor, level, value] = ended.map(({ out }) => JSON.parse(out));
  expect(top).toMatchObject({
    opsPerSecond: expect.any(Number),
    nodes: [{ name: "n1" }, { name: "n2" }, { state: "up" }],
  });
  expect(doctor.checks.find(({ check }) => check === "clock-skew").findings).toMatchObject([{ node: "n1" }]);
  expect(level.entries).toMatchObject([
    { kind: "key", name: SHOWN_CONTROLS },
    { name: "user:", keys: 2, bytes: 2035 },
  ]);
  expect(value.value).toBe('{"items":[7]}');
});

test.skipIf(!HAS_TMUX)("explore goes from buckets over prefixes to values, which stay text", async () => {
  using terminal = terminalWith("explore");
  for (const [keys, shown] of [
    ["", "bucket 0"],
    ["Left", "17 buckets"],
    ["End Enter", /3 keys.*user:\* +1.99 KiB +2 keys/s],
    ["Enter", `no expiry\n\n${SHOWN_CONTROLS}`],
    ["Left Down Enter", /user:1:\*.*user:2:\*/s],
    ["s", /SIZE▼.*user:2:\*.*user:1:\*/s],
    ["/ q BSpace 1: Enter", "user:1:cart"],
    ["Enter", '"items": [\n    7'],
    ["q", /^exit 0\s*$/],
  ]) {
    terminal.press(...keys.split(" "));
    await terminal.shows(shown);
  }
});

test.skipIf(!HAS_TMUX)("top sorts, drills down, and continues at the next node; doctor says what to do", async () => {
  using terminal = terminalWith("top --interval 0.2");
  using _load = setInterval(() => void client.command("GET", CONTROLS).catch(() => null), 20);
  for (const [keys, shown] of [
    ["", /3 of 3 nodes up.*› n1/s],
    ["s s", /LOAD▼.*\n› n2 +up +[1-9]/],
    ["Enter", /Replicas on n2.*shard 1 on n2/s],
    ["2 Down Enter", /Replicas of shard 1.*leader/s],
    ["3", "› shop"],
    ["Enter", SHOWN_CONTROLS],
  ]) {
    terminal.press(...keys.split(" "));
    await terminal.shows(shown);
  }
  using doctor = terminalWith("doctor");
  doctor.tmux("resize-window", "-x", "120", "-y", "60");
  await doctor.shows(/clock of n1 is [\d.]+ \w+ behind.*NTP.*only 1,024 files.*ulimit -n.*exit 1/s);
  terminal.press("1");
  terminal.tmux("resize-window", "-x", "140");
  await cluster.end(0, "SIGTERM");
  await terminal.shows(/2 of 3 nodes up.*UPTIME.*n1 +unreachable/s);
  terminal.press("C-c");
  await terminal.shows(/^exit 0\s*$/);
});

test("they log in, and refusals end them with a reason", async () => {
  await client.command("USER", "ADD", "root", "PASSWORD", "correct-horse", "ROLES", "admin,cluster");
  const login = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "correct-horse" };
  const target = ["--target", `127.0.0.1:${cluster.clientPorts[1]}`];
  const ended = await Promise.all([
    runMain(["top", ...target]),
    runMain(["explore", "--bucket", "shop", ...target], "", login),
    run("top --interval 0"),
  ]);
  expect(ended).toMatchObject([
    { code: 1, err: expect.stringContaining("UNAUTHENTICATED") },
    { code: 0, out: expect.stringContaining(SHOWN_CONTROLS) },
    { code: 2, err: expect.stringContaining("from 0.1 to 20") },
  ]);
});

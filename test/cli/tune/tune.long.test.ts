/** The tuner changes a setting only on clear evidence, and leaves the rest of the user's settings and all data as they are. */
import { describe, expect, spyOn, test } from "bun:test";
import { lstatSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as ownCommand from "../../../src/cli/own-command.ts";
import { writeVerdicts } from "../../../src/cli/tune/settings-file.ts";
import { judge } from "../../../src/cli/tune/verdict.ts";
import { open } from "../../../src/embedded.ts";
import { PROGRAM } from "../../program.ts";
import { cli } from "../import/served-database.ts";
import { runMain, spawnMain, temporaryDirectory } from "../run-main.ts";

describe("the verdict", () => {
  const tried = (value: number, rates: number[], p99Micros = 100) => ({
    value,
    samples: rates.map((rate) => ({ rate, p99Micros })),
  });
  // The machine drifts by more than any gain.
  const current = tried(1, [100, 200, 100, 50, 100]);
  const steady = tried(2, [110, 220, 110, 55, 110]);
  const erratic = tried(3, [300, 199, 300, 300, 300]);

  test("takes the fastest value that wins every round", () => {
    expect(judge(current, [steady, erratic]).better).toBe(2);
    expect(judge(current, [steady, tried(4, [120, 240, 120, 60, 120])]).better).toBe(4);
  });

  test.each([
    ["4 of 5 rounds: unsure", erratic],
    ["too small", tried(2, [101, 202, 101, 51, 101])],
    ["p99", tried(2, [300, 300, 300, 300, 300], 200)],
    ["no gain", tried(2, [9, 9, 9, 9, 9])],
  ])("keeps the current value: %s", (reason, other) => {
    expect(judge(current, [other])).toEqual({ better: null, reason: expect.stringContaining(reason) });
  });
});

describe("the settings file", () => {
  const workers = (better: number) => new Map([["workers", { better, reason: `${better} won` }]]);

  test("keeps its comments, tables, mode and link, also in a second run", () => {
    using directory = temporaryDirectory();
    const [file, link] = [join(directory.path, "real.toml"), join(directory.path, "link.toml")];
    const table = '[peers]\r\nworkers = "127.0.0.1:1"';
    writeFileSync(file, `# mine\r\n"workers" = 3 # why\r\n${table}`, { mode: 0o640 });
    const { mode } = statSync(file);
    symlinkSync(file, link);
    writeVerdicts(link, workers(0));
    writeVerdicts(link, workers(2));
    expect(readFileSync(file, "utf8")).toBe(
      `# tune, workers: 2 won\nworkers = 2\n# before tune: workers = 0\n# mine\r\n# before tune: "workers" = 3 # why\r\n${table}`,
    );
    expect([statSync(file).mode, lstatSync(link).isSymbolicLink()]).toEqual([mode, true]);
  });

  test.each(['workers = """\n3"""\n', 'data = """\n# tune, workers: x\n"""\n'])(
    "stays if an edit would spoil it: %j",
    (text) => {
      using directory = temporaryDirectory();
      const file = join(directory.path, "node.toml");
      writeFileSync(file, text);
      expect(() => writeVerdicts(file, workers(0))).toThrow("is unchanged");
      expect([readFileSync(file, "utf8"), readdirSync(directory.path)]).toEqual([text, ["node.toml"]]);
    },
  );
});

describe("the command", () => {
  function userDirectory(settings: string) {
    const directory = temporaryDirectory();
    const [file, data] = [join(directory.path, "node.toml"), join(directory.path, "data")];
    const text = `data = ${JSON.stringify(data)}\n${settings}\n`;
    writeFileSync(file, text);
    return { ...directory, file, data, text };
  }

  test("tries a setting beside a directory in use, and writes the reason", async () => {
    using user = userDirectory('cores = 2\nworkers = 0\ndurability = "os"');
    await using db = await open({ path: user.data });
    await db.bucket("0").put("mine", 1);
    const load = ["--keys", "100", "--clients", "2", "--seconds", "1"];
    // A temporary node that inherited these would not start.
    const env = { ENVELOPEDB_INITIAL_USER: "ann", ENVELOPEDB_INITIAL_PASSWORD_FILE: join(user.path, "missing") };
    Object.assign(process.env, env);
    using _env = { [Symbol.dispose]: () => Object.keys(env).map((name) => delete process.env[name]) };
    using _program = spyOn(ownCommand, "ownProcess").mockImplementation((args) => [...PROGRAM, ...args]);
    // The trials are as short as possible, and no deadline ends them on a slow machine.
    using _deadline = spyOn(AbortSignal, "timeout").mockReturnValue(new AbortController().signal);
    using log = spyOn(console, "log").mockImplementation(() => {});
    const ended = await cli("tune", "--config", user.file, "--only", "compactors,logIo", ...load);
    const run = { ...ended, out: log.mock.calls.join("\n") };
    expect(run).toMatchObject({ code: 0, err: "" });
    expect(run.out).toMatch(/round 5 of 5: trying 1, \d+ s left/);
    expect(run.out).toContain("no time is left; try it with --only logIo");
    expect(run.out).toMatch(/sync \d+ µs[\s\S]*\n {2}0 .* ops\/s.*\n {2}1 .* ops\/s/);
    expect(readFileSync(user.file, "utf8")).toMatch(/^# tune, compactors: 1 was .* of 5 rounds/);
    expect(readFileSync(user.file, "utf8")).toEndWith(user.text);
    expect(readdirSync(user.path).sort()).toEqual(["data", "node.toml"]);
    expect(await db.buckets.count("0")).toBe(1);
  }, 120_000);

  test("stops a trial when the time is over, and leaves nothing behind", async () => {
    using user = userDirectory("cores = 2");
    // Ten trials take at least a second even without their starts.
    const run = await runMain(["tune", "--config", user.file, "--only", "logIo", "--seconds", "1"]);
    expect(run).toMatchObject({ code: 0, err: "", out: expect.stringContaining("the time ran out in round") });
    expect([readFileSync(user.file, "utf8"), readdirSync(user.path)]).toEqual([user.text, ["node.toml"]]);
  });

  test("does not take the worker from a member of a cluster; a dry run writes nothing", async () => {
    using user = userDirectory('cores = 2\npeers = "n1=127.0.0.1:1,n2=127.0.0.1:2"');
    const run = await runMain(["tune", "--config", user.file, "--only", "workers", "--seconds", "1", "--dry-run"]);
    expect(run.out).toContain("workers, now 1: nothing to try");
    expect(readFileSync(user.file, "utf8")).toBe(user.text);
  });

  test("starts from the shards of the directory, and leaves nothing behind when it is interrupted", async () => {
    using user = userDirectory("cores = 4");
    await (await open({ path: user.data, shards: 3 })).close();
    const child = spawnMain(["tune", "--config", user.file, "--only", "logIo,shards"]);
    let out = "";
    for await (const chunk of child.stdout) {
      out += Buffer.from(chunk).toString();
      if (out.includes("shards, now")) break;
    }
    child.kill("SIGINT");
    expect(await child.exited).toBe(1);
    expect(out).toContain("shards, now 3");
    expect(out).not.toContain("logIo, now");
    expect(readFileSync(user.file, "utf8")).toBe(user.text);
    expect(readdirSync(user.path).sort()).toEqual(["data", "node.toml"]);
  });

  test.each([
    ["is not a setting", "wokers = 1", []],
    ["--only takes", "", ["--only", "durability"]],
    ["exceeds", "", ["--clients", "5000", "--value-bytes", "1000000"]],
    ["another --directory", "", ["--directory", import.meta.path]],
  ])("refuses before it measures: %s", async (message, settings, flags) => {
    using user = userDirectory(settings);
    const run = await runMain(["tune", "--config", user.file, ...flags]);
    expect(run).toEqual({ code: 2, out: "", err: expect.stringContaining(message) });
  });
});

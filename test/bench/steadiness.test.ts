/** The comparison keeps only rounds in which the machine had its speed, and publishes only from a steady machine and the right disk. */
import { describe, expect, test } from "bun:test";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { publish, Refusal, rowsOfDisk } from "../../bench/compare/publish.ts";
import { README_ROWS, SLOW_DISK_ROWS } from "../../bench/compare/report.ts";
import { type Plan, type Result, steadyTurns } from "../../bench/compare/row.ts";
import { type Machine, PAUSES_MAX, REPEATS_MAX, SpeedCheck } from "../../bench/compare/steadiness.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

const USUAL_MS = 100;

/** A machine without a clock: the test sets the time that the fixed work takes. */
class FakeMachine implements Machine {
  workMs = USUAL_MS;
  /** Background work of a contestant doubles that time. */
  hasBackgroundWork = false;
  recoversInPause = false;
  pauseCount = 0;

  async untilIdle(): Promise<void> {
    this.hasBackgroundWork = false;
  }

  async timeWork(): Promise<number> {
    return this.workMs * (this.hasBackgroundWork ? 2 : 1);
  }

  async pause(): Promise<void> {
    this.pauseCount++;
    if (this.recoversInPause) this.workMs = USUAL_MS;
  }
}

/** Runs three rounds of two contestants. A sample is the contestant's name and the number of its turn. */
async function turnsOf(speed: SpeedCheck, duringTurn: (turn: number) => void = () => undefined): Promise<string> {
  let turn = 0;
  const samples = await steadyTurns(["a", "b"], { rounds: 3, speed } as Plan, async (name) => {
    duringTurn(turn);
    return name + turn++;
  });
  return samples.join(" ");
}

const UNREPEATED = "a0,a3,a4 b1,b2,b5";

describe("the check of the machine's speed", () => {
  test.each([
    [126, "a0,a5,a6 b1,b4,b7"],
    [74, "a0,a5,a6 b1,b4,b7"],
    [125, UNREPEATED],
    [75, UNREPEATED],
  ])("repeats the round of all contestants only beyond a quarter: %d ms instead of 100", async (ms, kept) => {
    const machine = Object.assign(new FakeMachine(), { recoversInPause: true });
    const speed = await SpeedCheck.start(machine);
    const turns = await turnsOf(speed, (turn) => {
      if (turn === 2) machine.workMs = ms;
    });
    expect(turns).toBe(kept);
    expect(speed.failure).toBeNull();
  });

  test("waits for the speed to return before the first round of a row", async () => {
    const machine = Object.assign(new FakeMachine(), { recoversInPause: true });
    const speed = await SpeedCheck.start(machine);
    machine.workMs = 200;
    expect(await turnsOf(speed, () => expect(machine.workMs).toBe(USUAL_MS))).toBe(UNREPEATED);
  });

  test("does not take a contestant's background work for a slow machine", async () => {
    const machine = new FakeMachine();
    const speed = await SpeedCheck.start(machine);
    expect(await turnsOf(speed, () => (machine.hasBackgroundWork = true))).toBe(UNREPEATED);
    expect(speed.failure).toBeNull();
  });

  test("keeps any result of a steady round", async () => {
    const speed = await SpeedCheck.start(new FakeMachine());
    const rates = [50_000, 1, 9e9];
    expect(await speed.takeRounds(3, async (round) => rates[round])).toEqual(rates);
    expect(speed.repeatCount).toBe(0);
  });

  test.each([1.02, 0.98])("notices a drift by a factor of %d in each turn, over several rows", async (factor) => {
    const machine = new FakeMachine();
    const speed = await SpeedCheck.start(machine);
    await turnsOf(speed, () => (machine.workMs *= factor));
    expect(speed.failure).toBeNull();
    for (let row = 0; row < 3; row++) await turnsOf(speed, () => (machine.workMs *= factor));
    expect(speed.failure).toMatch(/took .* ms instead of 100 ms/);
    expect(machine.pauseCount).toBe(PAUSES_MAX);
  });

  test("gives up on a round that fails every repeat, and still returns all rounds", async () => {
    const machine = Object.assign(new FakeMachine(), { recoversInPause: true });
    const speed = await SpeedCheck.start(machine);
    expect(await turnsOf(speed, () => (machine.workMs = 200))).toBe("a8,a11,a12 b9,b10,b13");
    expect(speed).toMatchObject({ repeatCount: REPEATS_MAX, failure: "the fixed work took 200 ms instead of 100 ms" });
  });

  test("allows each round its own repeats", async () => {
    const machine = Object.assign(new FakeMachine(), { recoversInPause: true });
    const speed = await SpeedCheck.start(machine);
    let attempt = 0;
    await speed.takeRounds(3, async () => {
      if (++attempt % (REPEATS_MAX + 1) !== 0) machine.workMs = 200;
    });
    expect(speed).toMatchObject({ repeatCount: 3 * REPEATS_MAX, failure: null });
  });
});

describe("--write", () => {
  const FILES = ["README.md", "docs/reference/benchmarks.md", "docs/reference/benchmarks.svg"];
  const disk = { syncMs: 3.5, readMs: 4.3 };
  const resultOf = (name: string): Result => ({
    row: { name, work: "work", unit: "/s" },
    figures: [
      { contestant: "EnvelopeDB", values: [77_000] },
      { contestant: "Valkey 9.1", values: [1_000] },
    ],
  });

  function copyOfDocs(): { path: string; texts(): string[] } & Disposable {
    const directory = temporaryDirectory();
    for (const file of FILES) cpSync(join(import.meta.dir, "../..", file), join(directory.path, file));
    const texts = (): string[] => FILES.map((file) => readFileSync(join(directory.path, file), "utf8"));
    return { ...directory, texts };
  }

  test("changes the tables and the chart after a steady run, and no file after another", () => {
    using docs = copyOfDocs();
    const before = docs.texts();
    const results = ["web", "mset"].map(resultOf);
    expect(() => publish(docs.path, { results, disk, speed: { failure: "slow" } })).toThrow(Refusal);
    expect(docs.texts()).toEqual(before);
    expect(publish(docs.path, { results, disk, speed: { failure: null } })).toEqual([]);
    for (const text of docs.texts()) expect(text).toContain("77.00");
  });

  test("does not bring back a row that has left the tables", () => {
    using docs = copyOfDocs();
    const before = docs.texts();
    const notes = publish(docs.path, { results: [resultOf("young-set-16")], disk, speed: { failure: null } });
    expect(notes).toEqual([expect.stringContaining("young-set-16 is not written")]);
    expect(docs.texts()).toEqual(before);
  });

  test("takes each row only from its own disk", () => {
    const names = Object.keys(README_ROWS);
    expect(rowsOfDisk(names, disk)).toEqual(SLOW_DISK_ROWS);
    expect([...rowsOfDisk(names, null), ...SLOW_DISK_ROWS]).toEqual(names);
    expect(() => rowsOfDisk(["mset"], disk)).toThrow(Refusal);
    for (const other of [{ syncMs: 0.2 }, { syncMs: 15.8 }, { readMs: 0.1 }, { readMs: Number.NaN }])
      expect(() => rowsOfDisk(names, { ...disk, ...other })).toThrow("This one has sync");
  });
});

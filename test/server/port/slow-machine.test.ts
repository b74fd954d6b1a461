/** No limit of the client port takes a pause of the process, or a busy machine, for the work of a client. */
import { expect, test } from "bun:test";
import { MemoryPool } from "../../../src/core/memory-pool.ts";
import { run } from "../../../src/core/waiting.ts";
import type { Clock } from "../../../src/env/clock.ts";
import { ANYBODY } from "../../../src/server/access/principal.ts";
import { HttpPort } from "../../../src/server/http-port.ts";
import { ClientMemory } from "../../../src/server/port/client-memory.ts";
import { Batch } from "../../../src/modules/scripts/ports/batch.ts";
import { ScriptCache, Topics } from "../../../src/modules/scripts/ports/cache.ts";
import { ScriptScheduler } from "../../../src/modules/scripts/ports/scheduler.ts";
import { command, RawClient, SETTINGS, startPort } from "../started-port.ts";
import { HTTP_MODULES } from "../../../src/node/http-modules.ts";

/** Each reading of the time takes `stepMs` of work, which lasts `slowness` times as long. */
class SlowClock implements Clock {
  nowMs = 1;
  workMs = 0;
  threadReadings = 0;
  readonly queued: (() => void)[] = [];
  timers: (() => void)[] = [];

  constructor(
    readonly stepMs: number,
    readonly slowness: number,
  ) {}

  readonly wallMs = (): number => 0;
  readonly soon = (work: () => void): void => void this.queued.push(work);

  readonly monotonicMs = (): number => {
    this.workMs += this.stepMs;
    this.nowMs += this.stepMs * this.slowness;
    return this.nowMs;
  };

  readonly threadMs = (): number => {
    this.threadReadings += 1;
    return this.workMs;
  };

  readonly after = (_ms: number, work: () => void) => {
    this.timers.push(work);
    return { cancel() {} };
  };

  /** Runs the timers as a process does that was stopped for this time. */
  resumeAfter(ms: number): void {
    this.nowMs += ms;
    for (const timer of this.timers.splice(0)) timer();
  }
}

function schedulerOn(clock: SlowClock): ScriptScheduler {
  const coordinator = { wallMs: () => 0, partOf: () => ({ newPeeks: () => null, newSurroundings: () => ({}) }) };
  return new ScriptScheduler({ clock, coordinator, settings: { ...SETTINGS, scriptTimeMs: 100 } } as never);
}

/** Starts a script without keys. The list receives the message with which it was stopped, or "done". */
function startScript(scheduler: ScriptScheduler, source: string, ends: string[] = []): string[] {
  const script = new ScriptCache(new Topics()).add(source);
  const caller = { login: { principal: ANYBODY }, share: { worked() {} } };
  const step = { kind: "script", script, bucket: "0", keys: [], args: [], version: 2 };
  const batch = new Batch(scheduler, { ordering: {}, haste: "guesses", onSlow() {} } as never);
  function* runJob() {
    const failure = yield* batch.run([{ caller, steps: [step] }] as never);
    ends.push(failure?.message ?? "done");
  }
  run(runJob());
  return ends;
}

function drain(clock: SlowClock): void {
  while (clock.queued.length > 0) clock.queued.shift()!();
}

const LOOP = "for i = 1, 300000 do end";
const ENDLESS = "while true do end";

test.each([1, 40, 100_000])("a script within its time limit ends on a machine that is %i times slower", (slowness) => {
  const clock = new SlowClock(0.2, slowness);
  const ends = startScript(schedulerOn(clock), LOOP);
  drain(clock);
  expect(ends).toEqual(["done"]);
  expect(clock.workMs).toBeGreaterThan(10);
});

test("a script survives a long stop of the process between two slices", () => {
  const clock = new SlowClock(0.2, 1);
  const ends = startScript(schedulerOn(clock), LOOP);
  expect(ends).toEqual([]);
  clock.nowMs += 600_000;
  drain(clock);
  expect(ends).toEqual(["done"]);
});

test.each([1, 40])("an endless script gets its time limit, on a machine that is %i times slower", (slowness) => {
  const clock = new SlowClock(0.2, slowness);
  const ends = startScript(schedulerOn(clock), ENDLESS);
  drain(clock);
  expect(ends).toEqual([expect.stringContaining("time limit of 100 ms")]);
  expect(clock.workMs).toBeWithin(100, 200);
});

test("a script that waits while the thread works for others is stopped", () => {
  const clock = new SlowClock(0.2, 1);
  const ends = startScript(schedulerOn(clock), ENDLESS);
  clock.nowMs += 30_000;
  clock.workMs += 30_000;
  drain(clock);
  expect(ends).toEqual([expect.stringContaining("waited too long")]);
});

test("short scripts do not ask the system for the processor time one by one", () => {
  const clock = new SlowClock(0.001, 1);
  const scheduler = schedulerOn(clock);
  const ends: string[] = [];
  for (let i = 0; i < 200; i++) startScript(scheduler, "return 1", ends);
  drain(clock);
  expect(ends).toEqual(new Array(200).fill("done"));
  expect(clock.threadReadings).toBeLessThan(3);
});

test.each([
  ["SCRIPT LOAD", command("SCRIPT", "LOAD", "return ("), "-ERR"],
  ["a query of a long value", command("BITCOUNT", "long"), ":"],
])("%s is charged its work and not a pause", async (_, request, reply) => {
  const server = startPort();
  using _stop = { [Symbol.dispose]: server.stop };
  const { clock } = server.clientPort;
  const { shares } = server.clientPort.intake;
  const client = await RawClient.open(server.port);
  await client.send(command("SET", "long", "x".repeat(20_000))).until("+OK");
  // Each reading of the clock follows a pause of ten seconds, and 2 ms of work.
  const { monotonicMs, threadMs } = new SlowClock(2, 5_000);
  Object.assign(clock, { monotonicMs, threadMs });
  const costs: number[] = [];
  shares.charge = (_tenant, cost) => void costs.push(cost);
  await client.send(request).until(reply);
  expect(Math.max(...costs)).toBeWithin(2_000, 20_000);
});

test("half a request survives a stop of the node, but not a client that stays silent", async () => {
  const server = startPort();
  using _stop = { [Symbol.dispose]: server.stop };
  const clock = new SlowClock(0, 1);
  Object.assign(server.clientPort.clock, { monotonicMs: clock.monotonicMs, after: clock.after });
  const client = await RawClient.open(server.port);
  await client.send("PING\r\n*2\r\n$4\r\nECHO\r\n").until("+PONG");
  clock.resumeAfter(600_000);
  await client.send("$4\r\nrest\r\n*1\r\n").until("rest");
  clock.resumeAfter(SETTINGS.frameIdleMs);
  clock.resumeAfter(SETTINGS.frameIdleMs);
  expect(await client.untilClosed()).toEndWith(
    "-ERR the connection is closed: half a request for more than 30000 ms\r\n",
  );
});

test("the HTTP port does not count a stop of the node against its connections", () => {
  const server = startPort();
  using _stop = { [Symbol.dispose]: server.stop };
  const clock = new SlowClock(0, 1);
  Object.assign(server.clientPort.clock, { monotonicMs: clock.monotonicMs, after: clock.after });
  const http = new HttpPort(
    { port: server.clientPort, settings: { hosts: [], corsOrigins: [] } } as never,
    HTTP_MODULES,
  );
  const socket = { remoteAddress: "127.0.0.1:1", write: () => 0, end() {}, close() {}, terminate() {} };
  const connection = http.accept(socket as never);
  clock.resumeAfter(600_000);
  expect(connection.isFinishing).toBe(false);
  clock.resumeAfter(1_000);
  expect(connection.isFinishing).toBe(true);
});

test("a full pool does not take a stop of the node for a client that has stopped reading", () => {
  const clock = new SlowClock(0, 1);
  const pool = new MemoryPool(100, clock);
  const holder = { countedBytes: 0, account: pool.open("connection"), isStillSince: (ms) => ms >= 1, abort() {} };
  const memory = new ClientMemory(100, pool, () => [holder] as never, clock);
  holder.account.settle(1_000_000, 0);
  clock.resumeAfter(600_000);
  expect(memory.cutOffCount).toBe(0);
  clock.resumeAfter(1_000);
  expect(memory.cutOffCount).toBe(1);
});

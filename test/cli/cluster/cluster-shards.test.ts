/** `cluster shards` against a database in this process. */
import { expect, spyOn, test } from "bun:test";
import { Mover } from "../../../src/cluster/growth/mover.ts";
import { holdCopies } from "../../node/growing-database.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";
import { serve } from "../import/served-database.ts";
import { runMain, spawnMain } from "../run-main.ts";

test("the plan names each bucket that stays with its move, and --yes carries it out", async () => {
  await using server = await serve();
  const { buckets } = server.database;
  await buckets.create("users");
  await buckets.create("my jobs", { placement: "single" });
  await buckets.create("book", { integrity: "ledger" });
  await buckets.create("past", { history: "1h" });
  const { code, out } = await server.cli("cluster", "shards", "2", "--yes");
  expect(code).toBe(0);
  expect(out).toMatch(/history of 'past'.*\n {4}BUCKET MOVE past SPREAD FORGETPAST\n/);
  expect(out).toMatch(
    /will have 2[\s\S]*\n {2}'users' [\s\S]*'book' is a ledger.*\n {2}'my jobs' .*\n {4}BUCKET MOVE "my jobs" SPREAD\n/,
  );
  expect(out).toMatch(/the empty databases 0 to 15.*\n[\s\S]*pipeline.*\n.*RENAME[\s\S]*Done/);
  expect((await server.cli("cluster", "shards")).out).toBe(
    "The database has 2 shards.\nNo growth or move is under way.\n",
  );
  expect(await server.cli("cluster", "shards", "2")).toMatchObject({
    code: 0,
    out: expect.not.stringContaining("RENAME"),
  });
  expect(await server.cli("cluster", "shards", "1", "--yes")).toMatchObject({
    out: "",
    err: expect.stringContaining("cannot fall to 1"),
  });
});

longTest("a growth that finds nothing left to do ends the report of a cancelled one", async () => {
  await using server = await serve();
  const { buckets, growth } = server.database;
  await buckets.create("users");
  {
    using _ = holdCopies();
    const growing = server.database.grow(2).catch(() => "cancelled");
    await until(async () => (await growth.status()).move !== null);
    await growth.cancel();
    expect(await growing).toBe("cancelled");
  }
  for (const name of ["users", ...Array.from({ length: 16 }, (_, number) => String(number))])
    await buckets.move(name, "spread");
  expect((await server.cli("cluster", "shards")).out).toContain("ended early");
  expect((await server.cli("cluster", "shards", "2")).code).toBe(0);
  expect((await server.cli("cluster", "shards")).out).not.toContain("ended early");
});

longTest("cluster status and doctor name a move that makes no progress, and keep their exit codes", async () => {
  await using server = await serve({ shards: 2 });
  using _ = holdCopies();
  await server.ask("BUCKET", "MOVE", "0", "SHARD", "1", "NOWAIT");
  await until(async () => (await server.database.growth.status()).move !== null);
  const before = await server.cli("cluster", "status");
  expect(before.out).not.toContain("no progress");
  const { state } = Mover.prototype;
  using _idle = spyOn(Mover.prototype, "state").mockImplementation(function (this: Mover) {
    return { ...state.call(this), idleMs: 45_000 };
  });
  const sentence = "The move of '0' has made no progress for 45 s.";
  expect(await server.cli("cluster", "status")).toMatchObject({
    code: before.code,
    out: expect.stringContaining(sentence),
  });
  const { notices, checks } = JSON.parse((await server.cli("doctor", "--json")).out);
  expect(notices).toContainEqual(expect.objectContaining({ topic: "progress", message: sentence }));
  expect(JSON.stringify(checks)).not.toContain("no progress");
});

longTest(
  "it needs --yes without a terminal, leaves the work running at Ctrl-C, joins it, and reports its end",
  async () => {
    await using server = await serve();
    const { buckets, growth } = server.database;
    await buckets.create("past", { history: "1h" });
    using _ = holdCopies();
    const command = ["cluster", "shards", "2", "--target", server.address];
    expect(await runMain([...command, "--forget-past"])).toMatchObject({
      code: 2,
      err: expect.stringContaining("add --yes"),
    });
    expect(await growth.status()).toMatchObject({ shardCount: 1, openTickets: [] });
    const first = spawnMain([...command, "--forget-past", "--yes"]);
    await until(async () => (await growth.status()).move !== null);
    first.kill("SIGINT");
    expect([await first.exited, await first.stdout.text()]).toEqual([
      130,
      expect.stringContaining("The growth continues"),
    ]);
    expect((await server.cli("cluster", "status")).out).toContain("Growing to 2 shards: '");
    const second = spawnMain(command);
    expect(Buffer.from((await second.stdout.getReader().read()).value).toString()).toContain("This command follows it");
    expect((await server.cli("cluster", "shards", "--cancel")).out).toContain("The growth is cancelled");
    expect([await second.exited, await second.stderr.text()]).toEqual([1, expect.stringContaining("it was cancelled")]);
  },
);

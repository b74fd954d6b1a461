/** Changes in the files of a stopped node, with valid checksums, are found and named by `verify` and `ledger verify`. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, ProofError } from "../../src/client.ts";
import { checkpointOf } from "../../src/cli/ledger/checkpoint-file.ts";
import { decodeIdentity } from "../../src/cluster/members/identity-format.ts";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { companionKindOf } from "../../src/core/companions.ts";
import { Random } from "../../src/core/random.ts";
import { RealDisk } from "../../src/env/disk/real-disk.ts";
import { blockKey, recordKey } from "../../src/record/ledger/ledger-format.ts";
import { verifyDirectory } from "../../src/tools/verify/verify.ts";
import { serve } from "../cli/import/served-database.ts";
import { runMain, temporaryDirectory } from "../cli/run-main.ts";
import { newSeed } from "../seed.ts";
import { StoppedTables } from "../shard/stopped-tables.ts";
import type { PlainVersion } from "../engine/support/versions.ts";
import { tamper } from "./compare/tampering.ts";
import { SCALE } from "../scale.ts";

const SIZE = 75;
const BATCH = 10;
const CHANGE_COUNT = SCALE === "full" ? 1000 : 60;
const place = temporaryDirectory();
const path = `${place.path}/data`;
const original = `${place.path}/original`;
const checkpoint = `${place.path}/checkpoint.json`;
let tables: StoppedTables;

const keyOf = (number: number) => `entry-${(number * 37) % SIZE}`;
const start = () => serve({ path, shards: 1, scrubBytesPerSecond: 0 });

/** A node may release its log while it runs, and the rewritten tables end where the first run ended. */
function startWith(versions: readonly PlainVersion[]) {
  rmSync(path, { recursive: true });
  cpSync(original, path, { recursive: true });
  tables.write(versions);
  return start();
}

beforeAll(async () => {
  {
    await using server = await start();
    for (const command of [`BUCKET CREATE audit INTEGRITY ledger BATCH ${BATCH}`, "USE audit"])
      await server.ask(...command.split(" "));
    for (let number = 0; number < SIZE; number++) await server.ask("ADD", keyOf(number), `value ${number}`);
    writeFileSync(checkpoint, (await server.cli("ledger", "checkpoint", "audit")).out);
  }
  cpSync(path, original, { recursive: true });
  const { clusterId } = decodeIdentity(readFileSync(`${path}/node.meta`), "");
  tables = new StoppedTables(`${path}/shard-0000`, { shard: 0, clusterId: Uint8Array.fromHex(clusterId) });
});
afterAll(() => place[Symbol.dispose]());

const isEntry = (one: PlainVersion, key: Uint8Array) =>
  companionKindOf(one.bucket) !== undefined && one.key.toHex() === key.toHex();
const entry = (key: Uint8Array) => tables.versions.find((one) => isEntry(one, key));
const value = (number: number) => tables.versions.find(({ key }) => text(key) === keyOf(number));
const without = (...gone: PlainVersion[]) => tables.versions.filter((one) => !gone.includes(one));
const changed = (one: PlainVersion, fields: object) => [...without(one), { ...one, ...fields }];
const swapped = (a: PlainVersion, b: PlainVersion) => [
  ...without(a, b),
  { ...a, value: b.value },
  { ...b, value: a.value },
];

/** The ledger as it was when it had `size` records. */
const cut = (size: number) =>
  tables.versions.filter(
    ({ bucket, stampHigh, stampLow }) =>
      bucket < 64 || (stampHigh - value(size).stampHigh || stampLow - value(size).stampLow) < 0,
  );

/** Each returns the new versions, and the words that must name the change. */
function changes(random: Random): (() => [PlainVersion[], string])[] {
  const flipped = (one: PlainVersion) => {
    const at = random.below(one.value.length);
    return changed(one, { value: one.value.with(at, one.value[at] ^ (1 << random.below(8))) });
  };
  const n = random.below(SIZE - 1);
  const later = n + 1 + random.below(SIZE - n - 1);
  const block = random.below(Math.floor(SIZE / BATCH) - 1);
  return [
    () => [flipped(value(n)), `the value of record ${n} was changed`],
    () => [swapped(value(n), value(later)), `the value of record ${n} was changed`],
    () => [without(value(n)), `the value of record ${n} was deleted`],
    () => [changed(value(n), { expiryMs: 2 ** 45 }), `record ${n} was deleted or given an expiry`],
    () => [[...tables.versions, { ...value(n), key: utf8(`forged-${n}`) }], `no record (key "forged-${n}")`],
    () => [flipped(entry(recordKey(n))), `record ${n} `],
    () => [without(entry(recordKey(n))), `record ${n} is missing`],
    () => [swapped(entry(recordKey(n)), entry(recordKey(later))), `record ${n} is out of order`],
    () => [flipped(entry(blockKey(block))), `block ${block} `],
    () => [without(entry(blockKey(block))), `block ${block} `],
    () => [swapped(entry(blockKey(block)), entry(blockKey(block + 1))), `block ${block} `],
    () => [cut(n), `it ends after ${n} records, the checkpoint has ${SIZE}`],
  ];
}

test("verify says that a sound ledger contains the checkpoint", async () => {
  tables.write(tables.versions);
  const { code, out } = await runMain(["verify", path, "--against", checkpoint]);
  expect([code, out]).toEqual([0, expect.stringContaining(`; it contains the checkpoint of ${SIZE} records`)]);
});

test(`verify names each of ${CHANGE_COUNT} random changes`, async () => {
  const random = new Random(newSeed());
  const ledgers = { checkpoint: await checkpointOf({ against: checkpoint }), onRecord() {} };
  const damages = (): string[] => {
    const found: string[] = [];
    verifyDirectory(new RealDisk(), path, false, (one) => one.severity === "damage" && found.push(one.what), ledgers);
    return found;
  };
  tables.write(tables.versions);
  expect(damages()).toEqual([]);
  for (let round = 0; round < CHANGE_COUNT; round++) {
    const [versions, name] = random.pick(changes(random))();
    tables.write(versions);
    expect(damages()).toEqual([expect.stringContaining(name)]);
  }
}, 300_000);

test("ledger verify finds each kind of change on the running node", async () => {
  const random = new Random(newSeed());
  for (const change of changes(random)) {
    const [versions, name] = change();
    // A read cannot tell a value whose expiry is far away from one that has none.
    if (name.includes("expiry")) continue;
    await using server = await startWith(versions);
    const { code, out } = await server.cli("ledger", "verify", "audit", "--against", checkpoint);
    expect([name, code, out]).toEqual([name, 1, expect.stringMatching(/^damaged: ledger audit: .*(record|block)/)]);
  }
});

test("a node whose files have another value is caught by the first verified read", async () => {
  await using server = await startWith(changed(value(5), { value: utf8("forged") }));
  await using db = await connect({ nodes: [server.address], trust: await server.ask("TRUST") });
  const audit = db.bucket("audit", { codec: { encode: utf8, decode: text } });
  expect(await audit.get(keyOf(5))).toBe("forged");
  await expect(audit.get(keyOf(5), { verify: true })).rejects.toThrow(ProofError);
  expect(await audit.get(keyOf(6), { verify: true })).toBe("value 6");
});

test("a change in the log of a crashed node gives a sound ledger, which only the checkpoint exposes", async () => {
  const [live, crashed, head] = ["live", "crashed", "head.json"].map((name) => `${place.path}/${name}`);
  const verify = () => runMain(["verify", crashed, "--against", head]);
  {
    await using server = await serve({ path: live, shards: 1 });
    await server.database.buckets.create("audit", { integrity: "ledger" });
    await server.database.bucket("audit").add("flushed", "a value");
    await server.ask("FLUSH");
    await server.database.bucket("audit").add("logged", "only in the log");
    writeFileSync(head, (await server.cli("ledger", "checkpoint", "audit")).out);
    cpSync(live, crashed, { recursive: true });
  }
  tamper(crashed, "only in the log");
  expect(await verify()).toMatchObject({ code: 1, out: expect.stringMatching(/after 1 records.*start and stop/) });
  const exposed = { code: 1, out: expect.stringContaining("its first 2 records are not those of the checkpoint") };
  {
    await using server = await serve({ path: crashed });
    expect(await server.cli("ledger", "verify", "audit")).toMatchObject({ code: 0 });
    expect(await server.cli("ledger", "verify", "audit", "--against", head)).toMatchObject(exposed);
  }
  expect(await verify()).toMatchObject(exposed);
});

test("a mistyped name creates no bucket", async () => {
  await using server = await serve();
  for (const command of ["verify", "checkpoint"])
    expect((await server.cli("ledger", command, "adit")).err).toContain("there is no bucket adit");
  expect(await server.ask("BUCKET", "LIST")).not.toContain("adit");
});

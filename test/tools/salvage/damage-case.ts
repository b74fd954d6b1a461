/** One case of the campaign: damages one file of a sample, salvages it, and compares the result with the model. */
import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "bun:test";
import type { Random } from "../../../src/core/random.ts";
import { open, type SalvageFinding, salvage } from "../../../src/embedded.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { withDataKey } from "../../../src/env/encryption/encrypted-disk.ts";
import { findDataKey } from "../../../src/node/directory-keys.ts";
import { verifyDirectory } from "../../../src/tools/verify/verify.ts";
import { plain, respClient } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { KEY, type Model, optionsOf, PASSWORD, readModel, type Shape } from "./sample-database.ts";

const ENCRYPTION_HEADER_BYTES = 4096;
/** Zeros over both the last group of a log and its proof would look like a log that ends there. */
const ZEROS_MAX = 4096;

/** The kinds of file, each with the part of it in which the damage begins. */
export const TARGETS = [
  { name: /\.sst$/, part: "any" },
  { name: /\d\.evp$/, part: "any" },
  { name: /\.sst$/, part: "start" },
  { name: /\.manifest$/, part: "any" },
  { name: /(kept|values)\.evp$/, part: "any" },
  { name: /\.sst$/, part: "end" },
  { name: /^node\.meta$/, part: "any" },
  { name: /^shard-0000.*\.sst$/, part: "start" },
  { name: /\d\.evp$/, part: "start" },
  { name: /\.sst$/, part: "any" },
  { name: /(hint|hard-state.*|signing\.key|login-required|audit\.\w+|graph)$/, part: "any" },
] as const;

export function filesIn(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true }).map(String);
  return names.filter((name) => statSync(join(directory, name)).isFile()).sort();
}

export function directories() {
  const root = temporaryDirectory();
  return { ...root, live: join(root.path, "live"), from: join(root.path, "old"), to: join(root.path, "new") };
}

/** Flips a bit in the newest file of this kind that contains the text. */
export function flipAt(directory: string, ending: string, text: string): void {
  const paths = filesIn(directory).map((name) => join(directory, name));
  const path = paths.findLast((one) => one.endsWith(ending) && readFileSync(one).includes(text));
  const content = readFileSync(path);
  content[content.indexOf(text)] ^= 1;
  writeFileSync(path, content);
}

/** Returns a description of the damage. */
export function damage(directory: string, target: (typeof TARGETS)[number], random: Random, shape: Shape): string {
  const names = filesIn(directory).filter((name) => target.name.test(name));
  expect(names).not.toBeEmpty();
  const name = names[random.below(names.length)];
  const path = join(directory, name);
  const content = readFileSync(path);
  const usedBytes = content.findLastIndex((byte) => byte !== 0) + 1;
  const isBehindHeader = shape.isEncrypted && usedBytes > ENCRYPTION_HEADER_BYTES && random.chance(0.95);
  const first = isBehindHeader ? ENCRYPTION_HEADER_BYTES : 0;
  const near = random.below(Math.max(1, Math.min(usedBytes - first, target.part === "end" ? 160 : 2000)));
  const places = {
    start: first + near,
    end: usedBytes - 1 - near,
    any: first + random.below(Math.max(1, usedBytes - first)),
  };
  const offset = places[target.part];
  const how = ["flip", "flip", "flip", "zeros", "zeros", "truncation", "removal"][random.below(7)];
  if (how === "flip") content[offset] ^= 1 << random.below(8);
  if (how === "zeros") content.fill(0, offset, Math.min(content.length, offset + 1 + random.below(ZEROS_MAX)));
  writeFileSync(path, content);
  if (how === "truncation") truncateSync(path, offset);
  if (how === "removal") rmSync(path);
  return `${how} in ${name} at ${offset}`;
}

export function findingsIn(report: string): SalvageFinding[] {
  const lines = readFileSync(report, "utf8").trimEnd().split("\n");
  return lines.map((line) => JSON.parse(line)).filter(({ kind }) => kind !== "summary");
}

/** The findings of `verify`, except for those about sound indexes and ledgers. */
export function faultsIn(directory: string, isEncrypted = false): string[] {
  const disk = new RealDisk();
  const key = findDataKey(disk, directory, isEncrypted ? Uint8Array.fromHex(KEY) : undefined);
  const faults: string[] = [];
  verifyDirectory(withDataKey(disk, key), directory, false, ({ severity, file, what }) => {
    if (severity === "damage" || !/^(index|ledger) /.test(what)) faults.push(`${file}: ${what}`);
  });
  return faults;
}

export interface Sample {
  readonly path: string;
  readonly shape: Shape;
  readonly model: Model;
  readonly writtenMs: ReadonlyMap<string, number>;
}

/** `harm` changes the copy of the sample. Returns the report. */
export async function checkSalvage(sample: Sample, keepDoubtful: boolean, harm: (directory: string) => unknown) {
  const { path, shape } = sample;
  const [from, to] = [`${path}.old`, `${path}.new`];
  for (const directory of [from, to]) rmSync(directory, { recursive: true, force: true });
  cpSync(path, from, { recursive: true });
  await harm(from);
  const summary = await salvage(from, to, { keepDoubtful, ...(shape.isEncrypted && { encryptionKey: KEY }) });
  const findings = findingsIn(summary.report);
  expect(faultsIn(to, shape.isEncrypted)).toEqual([]);
  await using database = await open(optionsOf(to, shape));
  const found = await readModel(database);
  expect(unreported(sample, found, findings, keepDoubtful)).toEqual([]);
  const openCount = findings.filter(({ kind, key }) => kind === "transaction" && key !== undefined).length;
  expect(Math.abs(summary.keyCount - found.keys.size)).toBeLessThanOrEqual(openCount);
  expect(summary.isComplete).toBe(findings.every(({ kind }) => kind === "note"));
  await database.bucket("0").put("afterwards", 1);
  const mayLackUser = findings.some(({ kind }) => kind === "users");
  // Passwords are slow to check.
  if (mayLackUser || (keepDoubtful && findings.some(({ kind }) => kind === "catalog"))) {
    using client = await respClient((await database.serve({ client: "127.0.0.1:0" })).client);
    expect(plain(await client.command("GET", "afterwards"))).toStartWith("-");
    if (!mayLackUser) expect(plain(await client.command("AUTH", "root", PASSWORD))).toBe("OK");
  }
  return findings;
}

/** The differences from the model that the report does not explain. */
function unreported({ model, writtenMs }: Sample, found: Model, findings: SalvageFinding[], keepDoubtful: boolean) {
  const ofKind = (...kinds: string[]) => findings.filter(({ kind }) => kinds.includes(kind));
  const cutMs = Math.min(...ofKind("shard").map(({ time }) => (time ? Date.parse(time) : 0)));
  const isBucketNamed = (name?: string) =>
    ofKind("bucket").some(({ bucket, what }) => bucket === name && !/stored changes|history/.test(what));
  const mayLackBuckets = ofKind("catalog").some(({ what }) => what.includes("buckets"));
  const isInRange = (key: string, name: string) =>
    ofKind("range").some(({ bucket, from, to }) => {
      return (bucket === name || bucket.startsWith("salvaged-")) && key >= (from ?? "") && (to === null || key < to);
    });
  const faults: string[] = [];
  const changed = new Set<string>();
  for (const key of new Set([...model.keys.keys(), ...found.keys.keys()])) {
    const [wanted, got] = [model.keys.get(key), found.keys.get(key)];
    // An omitted write explains nothing beyond the cut of its shard.
    const named = findings.filter((one) => one.key === key && one.kind !== "omitted").map(({ kind }) => kind);
    const isCut = writtenMs.get(key)! >= cutMs;
    const isNamed = named.some((kind) => kind !== "transaction");
    if (got !== undefined && isNamed && !keepDoubtful) faults.push(`${key} is ${named}, and was kept`);
    if (wanted?.content !== got?.content) changed.add(wanted?.bucket ?? got.bucket);
    if (isNamed || isCut) continue;
    if (got === undefined) {
      const isBucketLost = mayLackBuckets && (!found.buckets.has(wanted.bucket) || wanted.bucket === "emptied");
      if (!isInRange(key, wanted.bucket) && !isBucketLost && named.length === 0) faults.push(`${key} is missing`);
    } else if (wanted === undefined) {
      // A transaction that is aborted now leaves the keys as they were.
      const isRevived = /^(emptied|dropped|moved):/.test(key) && isBucketNamed(got.bucket);
      if (!isRevived && named.length === 0) faults.push(`${key} has come back`);
    } else if (got.bucket !== wanted.bucket && !isBucketNamed(got.bucket)) faults.push(`${key} is in ${got.bucket}`);
    else if (got.content !== wanted.content) {
      if (named.length === 0 && !(/^(emptied|moved):/.test(key) && isBucketNamed(got.bucket)))
        faults.push(`${key} differs`);
    } else if (got.past !== wanted.past && !isInRange(key, got.bucket)) {
      if (!ofKind("bucket").some(({ bucket }) => bucket === got.bucket)) faults.push(`the past of ${key} differs`);
    }
  }
  const isCatalogCut = ofKind("shard").some(({ shard }) => shard === 0);
  for (const name of new Set([...model.buckets.keys(), ...found.buckets.keys()])) {
    const isExplained = isBucketNamed(name) || isCatalogCut || ofKind("catalog").length > 0;
    const isInferred = name === "0" && ofKind("note").some(({ what }) => what.includes("placement"));
    const [wanted, got] = [model, found].map(({ buckets }) =>
      isInferred ? buckets.get(name)?.replace("[placement,single],[shard,0],", "") : buckets.get(name),
    );
    const hasFailedIndex = ofKind("index").some(({ bucket }) => bucket === name);
    if (wanted !== got && !isExplained && !hasFailedIndex) faults.push(`bucket ${name}: ${got} instead of ${wanted}`);
    const isCutLedger = ofKind("ledger").some(({ bucket }) => bucket === name);
    if (name === "ledger" && changed.has(name) && !isCutLedger && !isExplained) faults.push("the ledger is not named");
    if (model.roots.get(name) !== found.roots.get(name) && !changed.has(name) && !isCutLedger && !isExplained)
      faults.push(`the root of ${name} differs`);
  }
  return faults;
}

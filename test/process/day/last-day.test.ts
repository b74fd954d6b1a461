/** The file of the last day in an encrypted directory: `doctor`, REST, `verify`, `inspect` and `rekey`. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { runMain } from "../../cli/run-main.ts";
import { writeDay } from "../../tools/diagnostics/synthetic-day.ts";
import { TestCluster } from "../test-cluster.ts";

test("doctor names a step that the node has stored, and the tools know the file", async () => {
  await using cleanUp = new AsyncDisposableStack();
  const keys = mkdtempSync(`${tmpdir()}/envelopedb-key-`);
  cleanUp.defer(() => rmSync(keys, { recursive: true }));
  writeFileSync(`${keys}/key`, "5a".repeat(32), { mode: 0o600 });
  const flags = ["--encryption-key-file", `${keys}/key`];
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, workers: 0, flags });
  cleanUp.defer(() => cluster.stop());
  const doctor = (...more: string[]) => runMain(["doctor", "--target", cluster.targets, ...more]);
  expect(JSON.parse((await doctor("--json")).out).unusual).toEqual([]);

  await cluster.end(0, "SIGTERM");
  const data = cluster.dataOf(0);
  const file = `${data}/day.figures`;
  const sinceMs = writeDay(data, 1, 30);
  const damagedOffset = 64 * ((sinceMs / 60_000 - 500) % 1560);
  writeFileSync(file, readFileSync(file).fill(1, damagedOffset, damagedOffset + 4));
  const stored = readFileSync(file);
  const verified = await runMain(["verify", data, ...flags]);
  expect(verified).toMatchObject({ code: 0, out: expect.stringContaining("some minutes are damaged") });
  expect((await runMain(["inspect", file])).out).toContain("writeP99Ms");
  const rekeyed = await runMain(["rekey", data, "--new-data-key", ...flags]);
  expect([rekeyed.code, (rekeyed.out + rekeyed.err).includes("day.figures")]).toEqual([0, false]);
  expect(readFileSync(file).equals(stored)).toBe(true);

  await cluster.restart(0);
  const [json, text] = [await doctor("--json"), await doctor()];
  const { checks, unusual } = JSON.parse(json.out);
  expect(unusual).toMatchObject([{ sinceMs }]);
  expect(text.out).toMatch(/notice +unusual figures\n +On n1, p99 of writes is .* when compaction debt rose/);
  // A check may fail on a slow machine.
  expect(json.code).toBe(checks.every(({ status }) => status === "ok") ? 0 : 1);
  const { nodes } = await (await fetch(`http://${cluster.httpAddressOf(0)}/v1/cluster/day`)).json();
  expect(nodes[0].report.startsMs.length).toBeGreaterThan(1500);
});

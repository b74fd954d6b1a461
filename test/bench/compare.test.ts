/**
 * The comparison counts only real work, computes its ratios against the best peer, and publishes only the rows that it
 * measured.
 */
import { describe, expect, test } from "bun:test";
import { readdirSync, watch } from "node:fs";
import { createServer } from "node:http2";
import { resolve } from "node:path";
import { chartOf } from "../../bench/compare/chart.ts";
import { resp } from "../../bench/compare/dialects.ts";
import { generate } from "../../bench/compare/generator.ts";
import { barsIn, cellsOf, README_HEAD, README_ROWS, withReadmeResult, withResult } from "../../bench/compare/report.ts";
import type { Result, Row } from "../../bench/compare/row.ts";
import { Workload } from "../../bench/compare/workload.ts";
import { postgresFolder } from "../../bench/support/postgres.ts";
import { takeTurns } from "../../bench/support/turns.ts";
import { Random } from "../../src/core/random.ts";
import { open } from "../../src/embedded.ts";
import { runSource, temporaryDirectory } from "../cli/run-main.ts";

const docs = (name: string) => Bun.file(new URL(`../../docs/reference/${name}`, import.meta.url)).text();

describe("the report", () => {
  const result = (name: string, unit: Row["unit"]): Result => ({
    row: { name, work: "work", unit, goal: 1 },
    figures: [
      { contestant: "EnvelopeDB", values: [6_000, 3_000, 90_000] },
      { contestant: "low", values: [1_500, 1_500, 1_500] },
      { contestant: "high", values: [3_000, 3_000, 3_000] },
    ],
  });

  test("the best peer has the highest rate, or the lowest time", () => {
    expect(cellsOf(result("a", "/s"))).toEqual(["6 k/s", "high: 3 k/s", "2.00 (1.00–30.00)", "1", ""]);
    expect(cellsOf(result("a", " ms"))).toEqual(["6,000 ms", "low: 1,500 ms", "0.25 (0.02–0.50)", "1, missed", ""]);
  });

  test("a result replaces its own row and nothing else", async () => {
    const published = await docs("benchmarks.md");
    const page = withResult(withResult(published, result("mget", "/s")), result("mset", " ms"));
    const changed = { mget: { peer: "high", ratio: 2 }, mset: { peer: "low", ratio: 0.25 } };
    expect(barsIn(page)).toEqual(barsIn(published).map((bar) => ({ ...bar, ...changed[bar.name] })));
    expect(page).toContain("| mset | work | 6,000 ms | low: 1,500 ms | 0.25 (0.02–0.50) |  |\n");
    const aroundTable = (text: string) => text.replace(/\| row \| work.*\n(\|.*\n)+/, "");
    expect(aroundTable(page)).toBe(aroundTable(published));
  });

  const diskLine = (times: string): string => `| **Disk:** ${times} |  |  |  |  |  |  |`;

  test("a result reaches its row of the README, and nothing else there", async () => {
    const readme = await docs("../../README.md");
    const measured = result("first-sets", "/s");
    // The fastest peer has no column, so the ratio ignores it.
    const figures = [
      ...measured.figures,
      { contestant: "Kvrocks 2.14 with its defaults", values: [1_000, 1_000, 1_000] },
      { contestant: "Kvrocks 2.14", values: [2_000, 2_000, 2_000] },
    ];
    const cells = "6 k/s |  | 2 k/s |  |  | 3.00 (1.50–45.00)";
    const row = `| ${README_ROWS["first-sets"]} |`;
    const lines = readme.split("\n").map((line) => (line.startsWith(row) ? `${row} ${cells} |` : line));
    lines[lines.findIndex((line) => line.startsWith("| **Disk:**"))] = diskLine("sync 0.21 ms, read 4.3 ms");
    expect(withReadmeResult(readme, { ...measured, figures }, { syncMs: 0.214, readMs: 4.31 })).toBe(lines.join("\n"));
    expect(lines.join("\n")).not.toBe(readme);
  });

  test("the README's table names each disk once, above its rows", async () => {
    const disksIn = (text: string) => text.split("\n").filter((line) => line.includes("Disk:"));
    const disk = { syncMs: 4, readMs: 5 };
    const line = diskLine("sync 4 ms, read 5 ms");
    const readme = await docs("../../README.md");
    const slowed = withReadmeResult(readme, result("workers", "/s"), disk);
    expect(disksIn(slowed)).toEqual([disksIn(readme)[0]!, line]);
    expect(slowed).toContain(`${line}\n| ${README_ROWS.web} |`);
    const results = ["web", "queue", "workers"].map((name) => result(name, "/s"));
    expect(disksIn(results.reduce((table, each) => withReadmeResult(table, each, disk), README_HEAD))).toEqual([line]);
  });

  test("the published chart shows the published table", async () => {
    expect(await docs("benchmarks.svg")).toBe(chartOf(barsIn(await docs("benchmarks.md"))));
  });
});

test("every round begins with another contestant", async () => {
  let turn = 0;
  expect((await takeTurns(["a", "b"], 3, async (name) => name + turn++)).join(" ")).toBe("a0,a3,a4 b1,b2,b5");
});

describe("the generator", () => {
  test("fails on a miss, fills every key, and reads new keys only after their acknowledgement", async () => {
    await using db = await open({ path: ":memory:" });
    const { client } = await db.serve({ client: "127.0.0.1:0" });
    const target = { protocol: "resp", ports: [Number(client.split(":")[1])], valueBytes: 10 } as const;
    const workload = new Workload(1_000);
    const traffic = { clients: 4, depth: 7, requests: 1_000 };
    await expect(generate(target, workload, { ...traffic, mix: "get" })).rejects.toThrow("unexpected reply");
    await generate(target, workload, { ...traffic, mix: "fill" });
    expect(await db.buckets.count("0")).toBe(1_000);
    await generate(target, workload, { ...traffic, mix: "d" });
    expect(await db.buckets.count("0")).toBeWithin(1_025, 1_075);
  });

  test("counts replies however they are cut", () => {
    const replies = Buffer.from("$3\r\nabc\r\n+OK\r\n");
    const dialect = resp(Buffer.from("abc"))(() => undefined);
    for (let cut = 0; cut < replies.length; cut++) {
      for (const isWrite of [false, true]) dialect.encode(Buffer.alloc(100), 0, isWrite, 1);
      const counts = [replies.subarray(0, cut), replies.subarray(cut)].map((chunk) => dialect.receive(chunk));
      expect(counts).toEqual(cut < 9 ? [0, 2] : [1, 1]);
    }
  });

  test("at a fixed rate, a stall counts for the requests that it held back", async () => {
    let count = 0;
    const data = (socket: Bun.Socket): void => {
      if (count++ === 0) setTimeout(() => socket.write("+OK\r\n"), 200);
      else socket.write("+OK\r\n");
    };
    using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data } });
    const traffic = { mix: "set", clients: 1, depth: 1, rate: 2_000, seconds: 0.25 } as const;
    const run = await generate({ protocol: "resp", ports: [server.port], valueBytes: 1 }, new Workload(10), traffic);
    expect([run.requests, count]).toEqual([500, 500]);
    expect(run.tailMs).toBeGreaterThan(150);
  });

  test("speaks gRPC, and fails on a refused Put", async () => {
    const puts = new Set<string>();
    const server = createServer().on("stream", (stream, headers) => {
      stream.on("error", () => undefined);
      stream.on("data", (body: Buffer) => {
        if (puts.size === 10) return stream.respond({ "grpc-status": "14" }, { endStream: true });
        puts.add(`${headers[":path"]} ${body.toString("latin1", 7, 23)}`);
        stream.respond({}, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(Buffer.alloc(5));
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    using _ = { [Symbol.dispose]: () => void server.close() };
    const target = { protocol: "etcd", ports: [(server.address() as { port: number }).port], valueBytes: 100 } as const;
    const fill = () => generate(target, new Workload(10), { mix: "fill", clients: 2, depth: 1, requests: 10 });
    await fill();
    expect([...puts].sort()).toEqual(Array.from({ length: 10 }, (_, i) => `/etcdserverpb.KV/Put key:00000000000${i}`));
    await expect(fill()).rejects.toThrow("refused");
  });
});

describe("the commands", () => {
  async function rowsOf(args: string): Promise<string[]> {
    using directory = temporaryDirectory();
    const run = await runSource(["bench", ...args.split(" ")], { TMPDIR: directory.path });
    expect(run).toMatchObject({ code: 0 });
    expect(readdirSync(directory.path)).toEqual([]);
    return run.out.trim().split("\n").slice(2);
  }

  test("compare measures the selected rows and cleans up", async () => {
    const only = "embedded-tables-get,ycsb-[de],tables-get-16,uncached-incr,disk-space";
    const rows = await rowsOf(`compare --only ${only} --peers sqlite --scale 0.0001 --seconds 0.01 --rounds 1`);
    expect(rows.map((row) => row.split(" ")[1]).join()).toBe(only.replace("[de]", "d,ycsb-e"));
    expect(rows[1]).toMatch(/k\/s +\| sqlite: .* k\/s +\| \d+\.\d\d /);
  });

  test("compare measures an application in --directory, and removes only its own folders", async () => {
    using directory = temporaryDirectory();
    await Bun.write(`${directory.path}/kept`, "");
    const created: string[] = [];
    const watcher = watch(directory.path, (_, name) => created.push(name));
    const flags = "--only web,web-shards-50,workers --peers none --seconds 0.01 --rounds 1 --directory".split(" ");
    const run = await runSource(["bench", "compare", ...flags, directory.path]);
    watcher.close();
    expect(run).toMatchObject({ code: 0, err: expect.stringMatching(/sync \d+ µs/) });
    expect(run.out).toMatch(/\| web .* k\/s.*\n\| web-shards-50 .*\/s.*\n\| workers .* k\/s/);
    expect(created).toContainEqual(expect.stringMatching(/^edb-bench-/));
    expect(readdirSync(directory.path)).toEqual(["kept"]);
  });

  test("compare runs the jobs of the typed queue in every form", async () => {
    const run = await runSource(
      "bench compare --only queue-* --peers none --seconds 0.01 --rounds 1 --scale 0.001".split(" "),
    );
    expect([run.code, run.out.match(/^\| queue-\S+ .*\/s/gm)?.length]).toEqual([0, 4]);
  });

  const SMALL = "--scale 0.001 --seconds 0.01 --rounds 1";

  async function expectShopRows(names: readonly string[], peer: string, label: string): Promise<void> {
    const rows = await rowsOf(`compare --only ${names.join()} --peers ${peer} ${SMALL}`);
    expect(rows).toEqual(
      names.map((name) => expect.stringMatching(new RegExp(`^\\| ${name} .* k/s +\\| ${label}.*: .* k/s`))),
    );
  }

  test.skipIf(postgresFolder() === null)("compare runs the shop on a server, beside PostgreSQL", () =>
    expectShopRows(["order", "bank", "page", "page-cores", "order-cluster"], "postgres", "PostgreSQL"),
  );

  test("compare runs the shop embedded, beside SQLite", () =>
    expectShopRows(["signup-embedded", "sale-embedded", "transfer-embedded"], "sqlite", "sqlite"));

  const timed = (name: string, peer: string) =>
    expect.stringMatching(new RegExp(`^\\| ${name} +\\| [\\d.,]+ [mµ]s +\\| ${peer}.*: [\\d.,]+ [mµ]s`));

  test("compare runs the work over many orders, beside SQLite", async () => {
    const names = ["bulk-count", "bulk-first-count", "bulk-index", "bulk-report", "bulk-loop", "bulk-sum", "bulk-page"];
    const rows = await rowsOf(`compare --only ${names.join()} --peers sqlite ${SMALL}`);
    expect(rows.sort()).toEqual(names.sort().map((name) => timed(name, "sqlite")));
  });

  test("compare runs the everyday queries, whose results equal those of SQLite", async () => {
    const rows = await rowsOf(`compare --only everyday --peers sqlite ${SMALL}`);
    expect(rows).toEqual(Array(17).fill(timed("everyday-\\S+", "sqlite")));
  });

  test("compare runs totals through each port, whose embedded results equal those of SQLite", async () => {
    const rows = await rowsOf(`compare --only totals --peers sqlite ${SMALL}`);
    expect(rows).toEqual(Array(6).fill(timed("totals-\\S+", "sqlite")));
  });

  test("compare runs a ranked search and its load, beside SQLite", async () => {
    using directory = temporaryDirectory();
    const random = new Random(1);
    // Low numbers are frequent, so the texts have common and rare words.
    const word = () => 100 + random.below(2 ** (1 + random.below(12)));
    const words = (length: number) =>
      Array.from({ length }, word)
        .join(" ")
        .replace(/\d/g, (digit) => "abcdefghij"[Number(digit)]!);
    const lines = Array.from({ length: 500 }, () => JSON.stringify({ title: words(3), body: words(20) }));
    await Bun.write(`${directory.path}/texts`, lines.join("\n"));
    const rows = await rowsOf(`compare --only search --texts ${directory.path}/texts --peers sqlite ${SMALL}`);
    expect(rows).toEqual([timed("search-ranked", "sqlite"), timed("search-load", "sqlite")]);
  });

  test("compare measures the latency of a page beside each neighbour", async () => {
    const hasPeer = postgresFolder() !== null;
    const rows = await rowsOf(`compare --only latency --peers postgres ${SMALL}`);
    expect(rows.map((row) => row.includes("times the time alone"))).toEqual([false, true, true, true]);
    if (hasPeer) expect(rows[2]).toEqual(timed("latency-report", "PostgreSQL"));
  });

  test("compare measures a page in tables beside the build of --baseline", async () => {
    const root = resolve(import.meta.dir, "../..");
    const rows = await rowsOf(`compare --only page-tables --baseline ${root} ${SMALL}`);
    expect(rows).toEqual([timed("page-tables", "")]);
  });

  test("--only readme selects the rows of the README", async () => {
    const { out } = await runSource(["bench", "compare", "--list", "--only", "readme"]);
    expect(out.match(/^\S+/gm)?.sort()).toEqual(Object.keys(README_ROWS).sort());
  });

  test("the rows that earlier releases published can still be selected", async () => {
    const names =
      "ycsb-e,warm-sets-cluster,floor-first,young-set-16,young-get-16,server-set-1,server-get-1,spread-hset";
    const { out } = await runSource(["bench", "compare", "--list", "--only", names]);
    expect(out.match(/^\S+/gm)?.sort()).toEqual(names.split(",").sort());
  });

  test("--write refuses a row of the slow disk without --directory", async () => {
    const run = await runSource(["bench", "compare", "--only", "disk-set", "--write"]);
    expect(run).toMatchObject({ code: 1, out: "", err: expect.stringContaining("--write has changed no file") });
  });

  test("micro runs all its rows", async () => {
    const rows = await rowsOf("micro --seconds 0.001 --keys 100");
    expect(rows.length).toBeGreaterThan(15);
    for (const row of rows) expect(row).toMatch(/^\| \S+ +\| +[1-9]/);
  });

  test.each([
    ["--only nonsense", "No row matches"],
    ["--directory /dev/null", "must be a writable directory"],
    ["--baseline /dev/null", "must be a checkout"],
    ["--texts /dev/null", "must be a file"],
    ["--list --write --short", "cannot be used with"],
  ])("compare refuses %s", async (flags, message) => {
    const run = await runSource(["bench", "compare", ...flags.split(" ")]);
    expect(run).toMatchObject({ code: 2, err: expect.stringContaining(message) });
  });
});

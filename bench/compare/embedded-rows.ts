/** The rows of the embedded database, beside classic-level, lmdb and bun:sqlite. Each store has a process of its own. */
import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { outputOf, scratchDirectory } from "../support/processes.ts";
import { type Remote, startRemote } from "../support/remote.ts";
import { type Row, type Suite, scaled, steadyTurns } from "./row.ts";
import type { StoreData, StoreFunctions, StoreLoad } from "./store-process.ts";
import type { StoreName } from "./stores.ts";
import { MIXES } from "./workload.ts";

interface StoreRow extends Row {
  readonly load: StoreLoad;
}

/** A row whose every round has new processes. */
interface FreshRow extends Row {
  readonly peer: StoreName;
  readonly call: "firstRead" | "firstBatches" | "firstScans";
  readonly isPrecompiled?: true;
}

const ROOT = join(import.meta.dir, "../..");
const COPIED = ["package.json", "src", "workers", "lib", "packaging", "bench/compare", "bench/support"];

const ALL_PEERS: readonly StoreName[] = ["classic-level", "lmdb", "sqlite"];
const IN_MEMORY: StoreData = { keys: 100_000, valueBytes: 100, isSynced: false, isFlushed: false };
const IN_TABLES: StoreData = { ...IN_MEMORY, keys: 1_000_000, isFlushed: true };
/** The workloads that insert come last, as YCSB recommends. */
const YCSB_ORDER = ["a", "b", "c", "f", "d", "e"] as const;

const FRESH_ROWS: readonly FreshRow[] = [
  { name: "fresh-open", work: "import, `open`, first read", unit: " ms", goal: 0.5, peer: "lmdb", call: "firstRead" },
  {
    name: "fresh-open-precompiled",
    work: "the same after `precompile`",
    unit: " ms",
    goal: 0.3,
    peer: "lmdb",
    call: "firstRead",
    isPrecompiled: true,
  },
  {
    name: "fresh-batch",
    work: "the first 100,000 keys, `batch()` of 100, `os`",
    unit: "/s",
    goal: 1.5,
    peer: "classic-level",
    call: "firstBatches",
  },
  { name: "fresh-scan", work: "then 1,000 `scan` of 100", unit: "/s", goal: 0.7, peer: "lmdb", call: "firstScans" },
];

const UNCLOSED: Suite = {
  rows: [{ name: "unclosed-open", work: "`open` after a script that ended without `close`", unit: " ms", goal: 0.75 }],
  async *run([row], plan) {
    const script = (path: string, keys: number, ending: string): Promise<string> =>
      outputOf([process.execPath, join(import.meta.dir, "short-script.ts"), path, String(keys), ending]);
    const [ended = [], closed = []] = await steadyTurns(["end", "close"], plan, async (ending) => {
      using directory = scratchDirectory();
      await script(directory.path, scaled(IN_MEMORY.keys, plan), ending);
      return Number(await script(directory.path, 0, "close"));
    });
    const figures = [
      { contestant: "EnvelopeDB", values: ended },
      { contestant: "itself, after `close`", values: closed },
    ];
    yield { row: row!, figures };
  },
};

export const EMBEDDED: readonly Suite[] = [
  freshSuite(IN_MEMORY),
  UNCLOSED,
  suite(
    { ...IN_MEMORY, isSynced: true },
    ["sqlite"],
    [row("embedded-put-synced", "one caller awaits each `put`", 1, { type: "put" })],
  ),
  suite(IN_MEMORY, ["sqlite"], [row("embedded-put-os", "the same, `os`", 1, { type: "put" })]),
  suite(
    IN_MEMORY,
    ["classic-level"],
    [
      row("embedded-overwrite", "`putMany` of 100, `os`", 2, { type: "batch", operation: "update" }),
      row("embedded-insert", "the same, new keys", 1, { type: "batch", operation: "insert" }),
    ],
  ),
  suite(
    IN_MEMORY,
    ["lmdb"],
    [
      row("embedded-get", "`await get`", 1.5, { type: "get", isAwaited: true }),
      row("embedded-getsync", "`getSync`", 2.5, { type: "get", isAwaited: false }),
      row("embedded-scan", "`scan` of 100", 0.8, { type: "scan", isAwaited: true }),
      row("embedded-scansync", "`scanSync` of 100", 0.8, { type: "scan", isAwaited: false }),
    ],
  ),
  suite(
    IN_TABLES,
    ["lmdb"],
    [
      row("embedded-tables-get", "`getSync`, 1 M keys in tables", 0.9, { type: "get", isAwaited: false }),
      row("embedded-tables-scan", "`scanSync` of 100 there", 0.8, { type: "scan", isAwaited: false }),
    ],
  ),
  suite(
    { ...IN_MEMORY, valueBytes: 1_000, isSynced: true },
    ALL_PEERS,
    YCSB_ORDER.map((mix) => row(`ycsb-${mix}`, MIXES[mix].text, 1, { type: "ycsb", mix, callers: 50 })),
  ),
];

export function embeddedMatrix(size: string, valueBytes: number, keys: number): Suite {
  const rows = YCSB_ORDER.flatMap((mix) =>
    [50, 500].map((callers): StoreRow => {
      const name = `matrix-embedded-${mix}-${size}-${callers}`;
      return { name, work: MIXES[mix].text, unit: "/s", load: { type: "ycsb", mix, callers } };
    }),
  );
  return suite({ keys, valueBytes, isSynced: true, isFlushed: false }, ALL_PEERS, rows);
}

function row(name: string, work: string, goal: number, load: StoreLoad): StoreRow {
  return { name, work, unit: "/s", goal, load };
}

function startStore(root = ROOT): Remote<StoreFunctions> {
  return startRemote(join(root, "bench/compare/store-process.ts"));
}

/** Copies the package, so that a row neither depends on the bytecode in the checkout nor builds any there. */
async function copyPackage(root: string, isPrecompiled: boolean): Promise<void> {
  for (const name of COPIED) cpSync(join(ROOT, name), join(root, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
  if (isPrecompiled) await outputOf([process.execPath, join(root, "src/main.ts"), "precompile"]);
}

function freshSuite(data: StoreData): Suite<FreshRow> {
  return {
    rows: FRESH_ROWS,
    async *run(selected, plan) {
      for (const row of selected) {
        const names: StoreName[] = plan.peers.has(row.peer) ? ["EnvelopeDB", row.peer] : ["EnvelopeDB"];
        using copy = scratchDirectory();
        await copyPackage(copy.path, row.isPrecompiled === true);
        const figures = await steadyTurns(names, plan, async (name) => {
          using directory = scratchDirectory();
          const setup = { ...data, keys: scaled(data.keys, plan), name, path: directory.path };
          if (row.call === "firstRead") {
            using filler = startStore();
            await filler.call("open", setup);
            await filler.call("close", undefined);
          }
          using store = startStore(name === "EnvelopeDB" ? copy.path : ROOT);
          return await store.call(row.call, setup);
        });
        yield { row, figures: names.map((contestant, i) => ({ contestant, values: figures[i]! })) };
      }
    },
  };
}

function suite(data: StoreData, peers: readonly StoreName[], rows: readonly StoreRow[]): Suite<StoreRow> {
  return {
    rows,
    async *run(selected, plan) {
      using started = new DisposableStack();
      const names: StoreName[] = ["EnvelopeDB", ...peers.filter((peer) => plan.peers.has(peer))];
      const stores: Remote<StoreFunctions>[] = [];
      for (const name of names) {
        const { path } = started.use(scratchDirectory());
        const store = started.use(startStore());
        await store.call("open", { ...data, keys: scaled(data.keys, plan), name, path });
        stores.push(store);
      }
      for (const row of selected) {
        const turn = { load: row.load, seconds: plan.seconds };
        for (const store of stores) await store.call("run", { ...turn, seconds: plan.seconds / 2 });
        const rates = await steadyTurns(stores, plan, (store) => store.call("run", turn));
        yield { row, figures: names.map((contestant, i) => ({ contestant, values: rates[i]! })) };
      }
    },
  };
}

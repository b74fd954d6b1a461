/** One soak from start to end: the cluster, the upgrade, the load under faults, the last checks and the report. */
import { appendFileSync, cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../src/client.ts";
import { MIB, SmallDisk, whyNoSmallDisk } from "../process/faults/small-disk.ts";
import { TestCluster } from "../process/test-cluster.ts";
import { backUpAtRest, backUpUnderLoad } from "./backups.ts";
import { injectFaults, STEADY } from "./faults.ts";
import { patientTool, Resp, tool } from "./ports.ts";
import {
  describeUsage,
  isFlat,
  JUDGED_SECONDS_MIN,
  memoryPartsOf,
  quartersOf,
  RULE,
  type Usage,
  usageOf,
} from "./resources.ts";
import { Run } from "./run.ts";
import { BUCKET_NAMES, upgradeUnderLoad } from "./upgrade.ts";

export interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  /** Steps of all clients in a second. */
  readonly rate: number;
  /** The entry module of the build that the nodes run before the upgrade. */
  readonly from: string;
  readonly print: (line: string) => void;
  /** Ends the soak early, as a failure. */
  readonly signal: AbortSignal;
}

const NODES = [0, 1, 2];
const DISK_BYTES = 128 * MIB;
/** Small sizes make a light load flush, compact and send snapshots, and let the caches fill early. */
const FLAGS = [
  ...["--value-bytes-max", "64KiB", "--memtable-bytes", "256KiB", "--segment-bytes", "256KiB"],
  ...["--table-bytes", "256KiB", "--level-bytes", "1MiB", "--replay-bytes", "1MiB", "--ring-bytes", "1MiB"],
  ...["--log-retain-bytes", "128KiB", "--log-tail-bytes", "64KiB"],
  ...["--block-cache-bytes", "1MiB", "--row-cache-bytes", "1MiB", "--sweep-interval-ms", "60000"],
];
const SAMPLE_MS = 2_000;
const PARTS_SAMPLE_MS = 10_000;
const USAGE_LINES = 30;
const BACKUP_SECONDS = 180;
/** The errors that a node may log while its disk is full. */
const OF_FULL_DISK = /DISKFULL|ENOSPC|no space left|no room|disk is full/i;

/** Returns the broken promises. If there are any, the data and the logs are kept. */
export async function soak(options: SoakOptions): Promise<readonly string[]> {
  const directory = mkdtempSync(join(tmpdir(), "edb-soak-"));
  const print = (line: string): void => {
    appendFileSync(join(directory, "soak.log"), `${line}\n`);
    options.print(line);
  };
  print(
    `seed ${options.seed}, ${options.minutes} minutes, ${options.rate} steps a second, ${new Date().toISOString()}`,
  );
  const key = ["--encryption-key-file", join(directory, "master.key")];
  writeFileSync(key[1]!, await tool("keygen"), { mode: 0o600 });
  const whyNot = whyNoSmallDisk();
  if (whyNot !== null) print(`No disk will be filled: ${whyNot}.`);
  const disks = whyNot === null ? NODES.map(() => new SmallDisk(DISK_BYTES, 0, 0)) : [];
  let run: Run | undefined;
  const cluster = await TestCluster.prepare({
    nodes: NODES.length,
    shards: 3,
    linked: true,
    program: options.from,
    flags: [...FLAGS, ...key],
    flagsOf: (node) => ["--workers", node === NODES.at(-1) ? "0" : "1"],
    dataElsewhere: new Map(disks.map(({ path }, node) => [node, join(path, "data")])),
    onEnded(node, { code, errors, wasAsked }) {
      appendFileSync(join(directory, `n${node + 1}.log`), `${errors}(exit code ${code})\n`);
      // An interrupt from the terminal reaches the nodes too.
      if (options.signal.aborted) return;
      const lastLines = errors.trimEnd().split("\n").slice(-5).join("\n");
      run?.check(wasAsked && [0, 137].includes(code), `n${node + 1} exited with ${code}:\n${lastLines}`);
      for (const line of errors.split("\n")) {
        run?.check(!/"level":[56]0/.test(line) || OF_FULL_DISK.test(line), `n${node + 1} logged ${line}`);
      }
    },
  });
  try {
    await Promise.all(NODES.map((node) => cluster.restart(node)));
    await using db = await connect({ nodes: cluster.targets.split(",") });
    const running = new Run(cluster, db, directory, { ...options, print });
    run = running;
    options.signal.addEventListener("abort", () => running.check(false, "the soak was interrupted"));
    await running.guard("the soak", () => play(running, disks, options, key));
    await running.stopClients();
    return running.violations;
  } catch (cause) {
    print(`The soak could not run: ${cause}`);
    run?.check(false, String(cause));
    return [String(cause)];
  } finally {
    await Promise.all(NODES.filter((node) => cluster.pid(node) !== 0).map((node) => cluster.kill(node)));
    if (run?.hasFailed === false) rmSync(directory, { recursive: true });
    else {
      for (const node of NODES.filter((one) => existsSync(cluster.dataOf(one)))) {
        cpSync(cluster.dataOf(node), join(directory, `n${node + 1}`), { recursive: true });
      }
      print(`FAILED with seed ${options.seed}. The data, its key and the logs are in ${directory}`);
    }
    await cluster.stop();
    for (const disk of disks) disk.unmount();
  }
}

async function play(
  run: Run,
  disks: readonly SmallDisk[],
  options: SoakOptions,
  key: readonly string[],
): Promise<void> {
  const { cluster } = run;
  const endSeconds = options.minutes * 60;
  const samples: Usage[] = [];
  let printedSeconds = -Infinity;
  using _sampler = setInterval(() => {
    if (run.isStopping) return;
    const usages = NODES.map((node) => usageOf(cluster.pid(node), cluster.dataOf(node), run.seconds));
    if (usages[STEADY]) samples.push(usages[STEADY]);
    if (run.seconds - printedSeconds < Math.max(10, endSeconds / USAGE_LINES)) return;
    printedSeconds = run.seconds;
    run.say(usages.map((usage, node) => `n${node + 1} ${describeUsage(usage)}`).join(" | "));
  }, SAMPLE_MS);

  const workloads = await upgradeUnderLoad(run);
  const partSamples = sampleMemoryParts(run);
  let areFaultsOver = false;
  const backups = run.guard("a backup under load", async () => {
    // A run that is too short for one takes only the backup at the end.
    for (let due = Math.min(BACKUP_SECONDS, Math.max(30, endSeconds / 2)); !areFaultsOver; await Bun.sleep(200)) {
      if (run.seconds < due) continue;
      await backUpUnderLoad(run);
      due = run.seconds + BACKUP_SECONDS;
    }
  });
  let faultCounts: Map<string, number>;
  try {
    faultCounts = await injectFaults(run, disks, Math.max(endSeconds, run.seconds + 1));
  } finally {
    areFaultsOver = true;
    await backups;
  }
  await run.stopClients();
  if (run.hasFailed) return;

  run.say("the last checks");
  await Promise.all(workloads.map((workload) => run.guard("a last check", () => workload.finish())));
  // The exit code 4 says that a member was behind.
  for (const action of ["repair", "check"]) await patientTool(run, /exited with 4/, "cluster", action);
  await backUpAtRest(run, BUCKET_NAMES);
  await Promise.all(NODES.map((node) => checkDefects(run, node)));
  await Promise.all(NODES.map((node) => checkReservations(run, node)));
  await Promise.all(NODES.map((node) => cluster.end(node, "SIGTERM")));
  await Promise.all(NODES.map((node) => tool("verify", cluster.dataOf(node), ...key)));
  report(run, faultCounts, samples);
  reportMemoryParts(run, await partSamples);
}

type PartSample = { seconds: number } & Record<string, number>;

/** Asks the steady node what its memory holds, until the clients stop. */
async function sampleMemoryParts(run: Run): Promise<PartSample[]> {
  const resp = new Resp(run, "0", STEADY);
  const samples: PartSample[] = [];
  for (let dueSeconds = 0; !run.isStopping; await Bun.sleep(200)) {
    if (run.seconds < dueSeconds) continue;
    dueSeconds = run.seconds + PARTS_SAMPLE_MS / 1000;
    const info = await run.attempt("INFO", () => resp.ask("INFO", "memory"));
    if (info.fate === "done") samples.push({ ...memoryPartsOf(String(info.value)), seconds: run.seconds });
  }
  return samples;
}

/** The parts show where a rise comes from. */
function reportMemoryParts(run: Run, samples: readonly PartSample[]): void {
  for (const part of Object.keys(samples[0] ?? {}).filter((name) => name !== "seconds"))
    run.options.print(`  ${part}: ${describeQuarters(quartersOf(samples, part))} MiB`);
}

function describeQuarters(medians: readonly number[]): string {
  return medians.map((median) => (Number.isNaN(median) ? "-" : Number(median.toFixed(1)))).join(", ");
}

/** The defects of a node's earlier processes are errors in their logs. */
async function checkDefects(run: Run, node: number): Promise<void> {
  const resp = new Resp(run, "0", node);
  const info = String(await run.insist("INFO", () => resp.ask("INFO", "all")));
  const count = /^command_defects:(\d+)/m.exec(info)?.[1];
  run.check(count === "0", `n${node + 1} reports ${count} defects in commands`);
}

/** A reservation that never ends takes no memory, so the resident size does not show it. It only shrinks the pool. */
async function checkReservations(run: Run, node: number): Promise<void> {
  const resp = new Resp(run, "0", node);
  let heldMib: number | undefined;
  await run.until(
    () => `n${node + 1} did not free ${heldMib! * MIB} bytes of requests and replies`,
    async () => {
      heldMib = memoryPartsOf(String(await run.insist("INFO", () => resp.ask("INFO", "memory"))))["mem_clients"];
      return heldMib === 0;
    },
  );
}

function report(run: Run, faultCounts: ReadonlyMap<string, number>, samples: readonly Usage[]): void {
  const { print } = run.options;
  const list = (counts: ReadonlyMap<string, number>) => [...counts].map(([name, n]) => `${name} ${n}`).join(", ");
  print(`faults: ${list(faultCounts)}`);
  print(`served steps: ${list(run.progress)}`);
  print(`expected errors: ${list(run.errorCounts)}`);
  const isJudged = samples.at(-1)!.seconds >= JUDGED_SECONDS_MIN - SAMPLE_MS / 1000;
  print(
    isJudged ? RULE : `Memory and descriptors are judged only in runs of ${JUDGED_SECONDS_MIN / 60} minutes or more.`,
  );
  const figures = [
    ["otherDescriptors", "descriptors beside its data files"],
    ["memoryMib", "MiB of memory"],
  ] as const;
  for (const [figure, title] of figures) {
    const quarters = quartersOf(samples, figure);
    const line = `by quarter, n${STEADY + 1} has ${describeQuarters(quarters)} ${title}`;
    print(isJudged && isFlat(quarters) ? `${line}: flat` : line);
    run.check(isFlat(quarters) || !isJudged, `${line}: not flat`);
  }
}

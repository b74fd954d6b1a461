/**
 * Celery, RQ, BullMQ and Sidekiq with their default settings on three nodes, while nodes are killed. Each library has a
 * producer and two workers. The run fails if a worker exits, an add fails, or an added job does not run exactly once.
 * Needs python3 with its package registry, and `sidekiq` (Debian: ruby-sidekiq).
 *
 *   bun test/foreign/job-queues/main.ts [--only celery,rq,bullmq,sidekiq] [--fault leader] [--count 10] [--shards 1]
 *                                       [--patient] [--tools DIRECTORY]
 *
 * `--tools` keeps the Python packages for the next run. The faults `majority` and `own-node` show the limits that the
 * guide on job queues describes, so a run with them may fail. `--patient` uses its settings for a lost majority.
 *
 * A job appends its number to RUNS_FILE. A producer adds a job every PAUSE_SECONDS until its input ends, and prints
 * `added NUMBER` or `error TEXT` for each. It then waits up to FINISH_SECONDS, and prints `unfinished COUNT`: the jobs
 * that its library does not report as successful.
 */
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { cleanedUp, scratchDirectory } from "../../../bench/support/processes.ts";
import { startNodes } from "../../../bench/support/servers.ts";
import { printTable } from "../../../bench/support/table.ts";
import { untilWhole } from "../../process/failover/fault-round.ts";
import { PeerLink } from "../../process/members/peer-links.ts";
import { Workspace } from "../workspace.ts";

const PYTHON_PACKAGES = ["celery[redis]==5.5.3", "rq==3.1.0"];
/** BullMQ needs up to a minute to find a job whose worker never received it. */
const FINISH_SECONDS = 90;
const PROGRESS_MS_MAX = 60_000;
const JOBS_BETWEEN_FAULTS = 10;
const MAJORITY_LOST_MS = 20_000;
const REPLIES_LOST_MS = 1_000;
const LOG_LINES_SHOWN = 15;
/** The nodes: the one that leads before each fault, that of the producers, and the other one. */
const [LEADER, KEPT, OTHER] = [0, 1, 2];

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "celery,rq,bullmq,sidekiq" },
    fault: { type: "string", default: "leader" },
    count: { type: "string", default: "10" },
    shards: { type: "string", default: "1" },
    patient: { type: "boolean", default: false },
    tools: { type: "string" },
  },
});
using scratch = scratchDirectory();
using workspace = new Workspace(values.tools);
const { python } = workspace;
const here = (name: string): string => join(import.meta.dir, name);

/** RQ starts a process for each job, so it gets fewer. */
const LIBRARIES = {
  celery: {
    worker: (name: string) => [python, "-m", "celery", "-A", "celery_jobs", "worker", "--hostname", name],
    producer: [python, here("celery_jobs.py")],
    pauseSeconds: 0.03,
  },
  rq: {
    worker: () => [workspace.file("venv/bin/rq"), "worker"],
    producer: [python, here("rq_jobs.py")],
    pauseSeconds: 0.15,
  },
  bullmq: {
    worker: () => [process.execPath, here("bullmq-jobs.ts")],
    producer: [process.execPath, here("bullmq-jobs.ts"), "produce"],
    pauseSeconds: 0.02,
  },
  sidekiq: {
    worker: () => ["sidekiq", "--require", here("sidekiq_jobs.rb")],
    producer: ["ruby", here("sidekiq_jobs.rb")],
    pauseSeconds: 0.02,
  },
};

const FAULTS = {
  /** All clients are connected to the two other nodes. */
  leader: { workerNodes: [KEPT, OTHER], play: killLeader },
  /** All clients are connected to the only node that stays. */
  majority: { workerNodes: [KEPT, KEPT], play: loseMajority },
  /** The node of the workers is killed, and its last replies do not reach them. */
  "own-node": { workerNodes: [OTHER, OTHER], play: killOwnNode },
};

const names = values.only.split(",");
for (const name of names) if (!Object.hasOwn(LIBRARIES, name)) throw new Error(`there is no library ${name}`);
if (!Object.hasOwn(FAULTS, values.fault)) throw new Error(`there is no fault ${values.fault}`);
const fault = FAULTS[values.fault];
if (names.includes("celery") || names.includes("rq")) await workspace.installPython(...PYTHON_PACKAGES);

const flags = values.patient ? ["--request-timeout-ms", "60000"] : [];
using nodes = await startNodes({ nodes: 3, shards: Number(values.shards), flags });
const { cluster } = nodes;
using started = new DisposableStack();
const linkToOther = started.adopt(await PeerLink.open(), (link) => link.stop());
linkToOther.targetPort = nodes.ports[OTHER]!;
await untilWhole(cluster);
const runs = names.map(startLibrary);
await progress();
for (let count = 1; count <= Number(values.count); count++) {
  await leadAll();
  await fault.play();
  await untilWhole(cluster);
  await progress();
  console.log(`after fault ${count}: ${runs.map((run) => `${run.name} ran ${run.ran().length}`).join(", ")}`);
}
const rows = await Promise.all(runs.map(finish));
const print = printTable("library", "added", "failed adds", "never ran", "ran again", "unfinished", "workers exited");
for (const row of rows) print(...row);
process.exitCode = rows.every(([, added, ...wrong]) => added > 0 && wrong.every((count) => count === 0)) ? 0 : 1;

function startLibrary(name: string, database: number) {
  const { worker, producer, pauseSeconds } = LIBRARIES[name];
  const runsFile = join(scratch.path, `${name}.runs`);
  writeFileSync(runsFile, "");
  const start = (role: string, command: string[], node: number) => {
    const url = `redis://127.0.0.1:${node === OTHER ? linkToOther.port : nodes.ports[node]}/${database}`;
    const env = {
      ...process.env,
      ...(values.patient ? { PATIENCE_SECONDS: "70" } : {}),
      ...{ REDIS_URL: url, RQ_REDIS_URL: url, PYTHONPATH: import.meta.dir, PYTHONDONTWRITEBYTECODE: "1" },
      ...{ RUNS_FILE: runsFile, PAUSE_SECONDS: String(pauseSeconds), FINISH_SECONDS: String(FINISH_SECONDS) },
    };
    const logFile = join(scratch.path, `${name}-${role}.log`);
    const log = openSync(logFile, "a");
    const child = Bun.spawn(command, {
      cwd: scratch.path,
      env,
      stdin: "pipe",
      stdout: log,
      stderr: log,
      detached: true,
    });
    // Workers have children of their own.
    started.use(cleanedUp(() => Bun.spawnSync(["sh", "-c", `kill -9 -${child.pid}`])));
    return {
      role,
      child,
      lines: () => linesOf(logFile),
      hasExited: () => (child.exitCode ?? child.signalCode) !== null,
    };
  };
  return {
    name,
    workers: fault.workerNodes.map((node, i) => start(`worker${i + 1}`, worker(`worker${i + 1}`), node)),
    producer: start("producer", producer, KEPT),
    ran: () => linesOf(runsFile),
  };
}

function linesOf(file: string): string[] {
  return readFileSync(file, "utf8").split("\n").slice(0, -1);
}

/** Waits until each library that still has a worker has run some more jobs. */
async function progress(): Promise<void> {
  const deadlineMs = performance.now() + PROGRESS_MS_MAX;
  const waits = runs.map(async ({ ran, workers }) => {
    const wanted = ran().length + JOBS_BETWEEN_FAULTS;
    const isWorking = (): boolean => !workers.every((worker) => worker.hasExited());
    while (ran().length < wanted && isWorking() && performance.now() < deadlineMs) await Bun.sleep(100);
  });
  await Promise.all(waits);
}

async function leadAll(): Promise<void> {
  using client = await cluster.client([LEADER]);
  for (let shard = 0; shard < cluster.shardCount; shard++) {
    while ((await cluster.leader(shard)) !== LEADER) {
      await client.command("MEMBER", "TRANSFER", String(shard), `n${LEADER + 1}`);
      await Bun.sleep(50);
    }
  }
  await progress();
}

async function killLeader(): Promise<void> {
  await cluster.kill(LEADER);
  await progress();
  await cluster.restart(LEADER);
}

async function loseMajority(): Promise<void> {
  await Promise.all([LEADER, OTHER].map((node) => cluster.kill(node)));
  await Bun.sleep(MAJORITY_LOST_MS);
  await Promise.all([LEADER, OTHER].map((node) => cluster.restart(node)));
}

async function killOwnNode(): Promise<void> {
  linkToOther.hold();
  await Bun.sleep(REPLIES_LOST_MS);
  linkToOther.cut();
  await cluster.kill(OTHER);
  await cluster.restart(OTHER);
  linkToOther.heal();
}

async function finish({ name, workers, producer, ran }: (typeof runs)[number]): Promise<[string, ...number[]]> {
  producer.child.stdin.end();
  await producer.child.exited;
  const said = (word: string): string[] =>
    producer.lines().flatMap((line) => (line.startsWith(`${word} `) ? [line.slice(word.length + 1)] : []));
  const added = said("added");
  // Sidekiq's queue is empty before its last jobs have run.
  const missingCount = (): number => new Set(added).difference(new Set(ran())).size;
  for (let attempt = 0; attempt < 50 && missingCount() > 0; attempt++) await Bun.sleep(100);
  for (const error of new Set(said("error"))) console.log(`${name}, an add failed: ${error}`);
  const exited = workers.filter((worker) => worker.hasExited());
  for (const { role, lines } of producer.child.exitCode === 0 ? exited : [...exited, producer]) {
    console.log(`${name}, ${role} has exited:\n  ${lines().slice(-LOG_LINES_SHOWN).join("\n  ")}`);
  }
  for (const { role, lines } of workers) {
    const errors = new Set(lines().flatMap((line) => /\b(UNKNOWN|TRYAGAIN|ERR) .{0,100}/.exec(line)?.[0] ?? []));
    for (const error of errors) console.log(`${name}, ${role} has logged: ${error}`);
  }
  const againCount = ran().length - new Set(ran()).size;
  const unfinishedCount = Number(said("unfinished")[0]);
  return [name, added.length, said("error").length, missingCount(), againCount, unfinishedCount, exited.length];
}

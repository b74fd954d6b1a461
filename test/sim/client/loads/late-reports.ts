/**
 * A worker's request with a report fails, long before the lease ends. The worker must report again. The other loads
 * have leases that are shorter than a timeout, so there the end of the lease would hide a lost report.
 */
import type { Program } from "../program.ts";
import { END_MS_MAX, type Run, sleep } from "../run.ts";
import type { Stage } from "../stage.ts";

const TIMEOUT_MS = 300;
const LEASE_MS = 10 * END_MS_MAX;

export async function lateReports(stage: Stage): Promise<void> {
  stage.run.expect("jobs: reported after a failed request");
  await sleep(stage.run.random.below(3_000));
  const program = stage.newProgram({ timeoutMs: TIMEOUT_MS });
  await program.connect();
  await program.start(() => work(stage.run, program));
  program.kill();
}

async function work(run: Run, program: Program): Promise<void> {
  const queue = program.db.queue(`late-${program.name}`, { leaseMs: LEASE_MS });
  let runCount = 0;
  await run.eventually(() => queue.add(null, { id: "only" }).then(() => null, String));
  const handle = (): void => {
    runCount += 1;
    for (const link of program.links) link.requests.isLost = true;
    program.cutOff(2 * TIMEOUT_MS);
  };
  queue.work(handle, { onError: () => undefined });
  while (runCount === 0 && !run.isOver) await sleep(TIMEOUT_MS);
  // A fault may have stranded the job in a take.
  if (runCount === 0) return;
  const problemOf = (job): string | null => (job ? `${program.name} has never reported the end of its job` : null);
  await run.eventually(() => queue.get("only").then(problemOf, String));
  run.count("jobs: reported after a failed request");
}

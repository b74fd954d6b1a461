/** Mistakes in job queues, which the weather `jobs` must find. */
function bug(file: string, text: string, replacement: string) {
  return {
    changes: [{ file: `src/modules/queues/${file}`, text, replacement }],
    seedCount: 20,
    weather: "jobs",
  } as const;
}

export const PLANTED_JOB_BUGS = {
  "a job is lost when its last lease ends": bug(
    "node/led-queue.ts",
    "from: place, to, expected",
    "from: place, to: stage === Stage.failed ? null : to, expected",
  ),
  "a renewal does not extend the lease of a job": bug(
    "ports/working.ts",
    "leaseEndMs: nowMs + leaseMs }",
    "leaseEndMs: nowMs }",
  ),
  "a handler commits without the lease of its job": bug(
    "ports/working.ts",
    '"error") return false;',
    '"error") return true;',
  ),
  "a job of a two-phase commit wakes no worker": bug("node/queue-gate.ts", "addedBytes > 0 &&", "false &&"),
};

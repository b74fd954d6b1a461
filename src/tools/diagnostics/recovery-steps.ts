/** The way back from a lost majority, as `doctor`, the console and `cluster recover` describe it. */

/** It needs no majority, and saves the keys of all nodes that its target reaches. */
export const EXPORT_COMMAND = "envelopedb export BUCKET.jsonl --bucket BUCKET --partial";

const SAVE_STEPS: readonly string[] = [
  "Keep all survivors running, stop the clients, and let the survivors exchange their keys (it ends as incomplete): envelopedb cluster repair",
  `Save each quorum bucket: ${EXPORT_COMMAND}`,
];

const RECOVER_STEPS: readonly string[] = [
  "Stop all survivors, and find the one with the most data: envelopedb cluster recover NAME DIRECTORY --dry-run",
  "Run that command on it without --dry-run, and start it as before. If every survivor lacks a shard, start a new cluster instead, and restore a backup or create the buckets again.",
  "Start the other nodes with new, empty directories and --join. Keep their old directories until the data is back.",
];

const LOAD_STEP = "Load each quorum bucket: envelopedb import BUCKET.jsonl --bucket BUCKET --verify";

/** A member that does not answer may be running. */
export const IF_REFUSED = "If it runs, read its log: the others refuse a member whose directory was emptied.";

/** The advice for an absent member while a shard has no leader. */
export const START_OR_RECOVER: string = `Start it, or check the network. ${IF_REFUSED} Removing it cannot bring back a majority: if it is gone for good, follow the steps for the shards without a leader.`;

export function recoverySteps(hasQuorumBuckets: boolean): string[] {
  const steps = hasQuorumBuckets ? [...SAVE_STEPS, ...RECOVER_STEPS, LOAD_STEP] : RECOVER_STEPS;
  return steps.map((step, at) => `(${at + 1}) ${step}`);
}

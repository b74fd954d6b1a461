/**
 * BullMQ on three nodes with its default options, while leaders are killed. The run fails unless every job whose `add` was
 * answered is completed.
 *
 *   bun bench/cluster/job-queue-faults.ts [--jobs 20000] [--kills 2] [--concurrency 50] [--shards 1]
 */
import { parseArgs } from "node:util";
import { runCampaign } from "../../test/process/collections/queue-campaign.ts";
import { startNodes } from "../support/servers.ts";

const { values } = parseArgs({
  options: {
    jobs: { type: "string", default: "20000" },
    kills: { type: "string", default: "2" },
    concurrency: { type: "string", default: "50" },
    shards: { type: "string", default: "1" },
  },
});
const [jobCount, killCount, concurrency] = [values.jobs, values.kills, values.concurrency].map(Number);

using nodes = await startNodes({ nodes: 3, shards: Number(values.shards) });
const outcome = await runCampaign(nodes.cluster, { jobCount, killCount, concurrency });
for (const [message, count] of outcome.errors) console.log(`${count} times: ${message}`);
console.log(
  `${outcome.answeredCount} adds were answered, and ${outcome.unansweredCount} failed or had an unknown outcome.`,
);
console.log(
  `${outcome.missing.length} answered jobs are not completed. ${outcome.repeatedCount} jobs ran more than once.`,
);
process.exitCode = outcome.missing.length === 0 ? 0 : 1;

/** The program with its timers and histograms emptied, for metrics-cost.ts. This reaches only shards on the main thread. */
import { ElectionCounts } from "../../src/cluster/election-counts.ts";
import { PendingWrites } from "../../src/cluster/pending-writes.ts";
import { Histogram } from "../../src/core/histogram.ts";
import { CommandTimer } from "../../src/server/monitor/command-timer.ts";
import { RequestTimer } from "../../src/server/monitor/request-timer.ts";
import { PublishedFigures } from "../../src/shard/published-figures.ts";

const run = { awaited: 0 };
Object.assign(CommandTimer.prototype, { begin: () => run, answered() {}, sent() {} });
Object.assign(RequestTimer.prototype, { begin() {}, replied() {}, sent() {} });
Object.assign(PublishedFigures.prototype, { update() {} });
Object.assign(PendingWrites.prototype, { synced() {} });
Object.assign(ElectionCounts.prototype, { watch() {} });
Object.assign(Histogram.prototype, { add() {} });

await import("../../src/main.ts");

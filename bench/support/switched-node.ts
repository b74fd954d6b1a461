/**
 * The program with a switch before its timers and histograms, for metrics-cost.ts: `ECHO on` and `ECHO off`, while no other request
 * is open. It reaches only shards on the main thread.
 */
import { ElectionCounts } from "../../src/cluster/group/group-state.ts";
import { PendingWrites } from "../../src/cluster/writes/pending-writes.ts";
import { Histogram } from "../../src/core/reports/histogram.ts";
import { CommandTimer } from "../../src/server/resp/command-timer.ts";
import { RequestTimer } from "../../src/server/binary/request-timer.ts";
import { PublishedFigures } from "../../src/shard/published-figures.ts";

let isOn = true;

// Each method has its own wrapper, because a shared one could not be inlined.
const { begin, answered, sent } = CommandTimer.prototype;
const unused = { awaited: 0 };
Object.assign(CommandTimer.prototype, {
  begin(name, bucket, entry, request) {
    if (name === "echo") isOn = request.text(1) === "on";
    return isOn ? begin.call(this, name, bucket, entry, request) : unused;
  },
  answered() {
    if (isOn) answered.call(this);
  },
  sent() {
    if (isOn) sent.call(this);
  },
});

const { begin: beginRequest, replied, sent: sentReplies } = RequestTimer.prototype;
Object.assign(RequestTimer.prototype, {
  begin(id, request) {
    if (isOn) beginRequest.call(this, id, request);
  },
  replied(id, reply) {
    if (isOn) replied.call(this, id, reply);
  },
  sent() {
    if (isOn) sentReplies.call(this);
  },
});

const { update } = PublishedFigures.prototype;
PublishedFigures.prototype.update = function () {
  if (isOn) update.call(this);
};
const { synced } = PendingWrites.prototype;
PendingWrites.prototype.synced = function (index, nowMs) {
  if (isOn) synced.call(this, index, nowMs);
};
const { watch } = ElectionCounts.prototype;
ElectionCounts.prototype.watch = function (raft, shard, log) {
  if (isOn) watch.call(this, raft, shard, log);
};
const { add } = Histogram.prototype;
Histogram.prototype.add = function (ms, count) {
  if (isOn) add.call(this, ms, count);
};

await import("../../src/main.ts");

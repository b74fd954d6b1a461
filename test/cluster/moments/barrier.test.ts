/** A leader pins a moment only if it has stamped nothing since its report, and then goes on above the moment. */
import { expect, test } from "bun:test";
import { Barrier } from "../../../src/cluster/moments/barrier.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { nodeId } from "../../../src/core/ids.ts";
import { firstStampAt, isAbove } from "../../../src/core/stamp.ts";
import { rangeOf } from "../../../src/record/command-format.ts";
import { LeadingGroup, put, routerOver } from "../leading-group.ts";

const KEY = rangeOf(utf8("k"));
/** From a leader whose clock is ahead. */
const MOMENT = { stamp: firstStampAt(5_000), holders: [] };

/** A paused leader, at which a write has arrived. */
function paused() {
  const leading = new LeadingGroup();
  const router = routerOver([leading]);
  const timers = [];
  const time = Object.assign(leading.clock, { after: (_, run) => timers.push(run) && { cancel: () => undefined } });
  const barrier = new Barrier({
    lanes: router.backlog.lanes,
    time,
    turns: { wake: () => undefined },
    settings: { electionMs: 500 },
  });
  barrier.asked(nodeId(2), { kind: "pause", askId: 1, shards: [0], pauseMs: 50 }, () => undefined);
  router.write(router.newOrdering(), router.bucket("0"), put(KEY, KEY), { resolve: () => undefined }, 0);
  router.pump();
  const refusalsOfPin = (askId = 1) => {
    const codes = [];
    barrier.asked(nodeId(2), { kind: "pin", askId: 2, paused: askId, moment: MOMENT }, ({ code }) => codes.push(code));
    return codes;
  };
  return { group: leading.group, router, timers, refusalsOfPin };
}

test("a write waits for the pin, and is stamped above the moment", () => {
  const { group, router, refusalsOfPin } = paused();
  expect(refusalsOfPin()).toEqual([]);
  const pinned = group.newestStamp;
  router.pump();
  expect([isAbove(pinned, MOMENT.stamp), isAbove(group.newestStamp, pinned)]).toEqual([true, true]);
});

test("a pause ends by itself, and a pin after a write is refused", () => {
  const { router, timers, refusalsOfPin } = paused();
  timers[0]();
  router.pump();
  expect(refusalsOfPin()).toEqual(["UNAVAILABLE"]);
});

test("a pin of another pause is refused", () => {
  expect(paused().refusalsOfPin(7)).toEqual(["UNAVAILABLE"]);
});

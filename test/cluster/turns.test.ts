/** Which events of a group cause a turn of the node. */
import { expect, spyOn, test } from "bun:test";
import { ClusterTime } from "../../src/cluster/peers/cluster-time.ts";
import { Turns } from "../../src/cluster/turns.ts";
import { LeadingGroup, QUIET, routerOver } from "./leading-group.ts";

test.each([
  ["touched", 0],
  ["gathered", 1],
  ["wake", 1],
  ["replied", 1],
])("%s, twice, schedules %d turns", (event, count) => {
  const leading = new LeadingGroup();
  const turns = new Turns(new ClusterTime(leading.clock, QUIET), 1, 50, { begun() {}, flushPeers() {}, ended() {} });
  turns.start(routerOver([leading]).backlog.lanes);
  turns.run();
  const soon = spyOn(leading.clock, "soon");
  for (let i = 0; i < 2; i++) turns.eventsOf(0)[event]();
  expect(soon).toHaveBeenCalledTimes(count);
});

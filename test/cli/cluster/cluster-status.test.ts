/** The exit code of `cluster status` beside a member that is behind. The simulated tests check who is behind. */
import { expect, spyOn, test } from "bun:test";
import { NodeHealth } from "../../../src/cluster/health/node-health.ts";
import { serve } from "../import/served-database.ts";

test.each([
  ["advances", undefined, 0, "is catching up in shard 0: it is 7 entries behind"],
  ["keeps reconnecting", "mtu", 1, "(MTU)"],
])("cluster status shows a member that %s", async (_, cause, code, words) => {
  await using server = await serve();
  using _lags = spyOn(NodeHealth.prototype, "lagsOf").mockReturnValue([{ shard: 0, node: 1, entries: 7, cause }]);
  expect(await server.cli("cluster", "status")).toMatchObject({ code, out: expect.stringContaining(words) });
});

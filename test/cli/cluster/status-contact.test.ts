/** `cluster status` and the metrics beside a member that is connected, but not well. */
import { expect, spyOn, test } from "bun:test";
import { NodeHealth } from "../../../src/cluster/health/node-health.ts";
import { NodeQuestions } from "../../../src/cluster/peers/node-questions.ts";
import { serve } from "../import/served-database.ts";

test.each([
  ["falls silent at each large answer", [false, false], 1, /n2 does not answer.*MTU/s],
  ["falls silent late in the first wait", [true, false], 1, /n2 does not answer/],
  ["misses one answer", [false], 0, /^(?!.*n2)/s],
  ["is heard, but answers late", [true, true], 0, /n2 runs.*bandwidth/s],
])("cluster status beside a member that %s", async (_, timeouts, code, words) => {
  await using server = await serve();
  const { askAll } = NodeQuestions.prototype;
  const left = [...timeouts];
  using _answers = spyOn(NodeQuestions.prototype, "askAll").mockImplementation(function* (topic, argument) {
    const all = yield* askAll.call(this, topic, argument);
    if (topic !== "figures" || left.length === 0) return all;
    const silent = { name: "n2", report: null, problem: "timeout", isHeard: left.shift(), roundTripMs: 0 };
    return { ...all, nodes: [...all.nodes, silent] };
  });
  expect(await server.cli("cluster", "status")).toMatchObject({ code, out: expect.stringMatching(words) });
});

test("a metric names the cause only for a member that does not catch up", async () => {
  await using server = await serve();
  using lags = spyOn(NodeHealth.prototype, "lagsOf");
  const samples = async (cause?: string) => {
    lags.mockReturnValue([{ shard: 0, node: 1, entries: 7, cause }]);
    return (await (await fetch(`http://${server.http}/metrics`)).text()).match(/^envelopedb_peer_stuck.*/gm);
  };
  expect([await samples(), await samples("room")]).toEqual([null, [expect.stringMatching(/cause="room".* 1$/)]]);
});

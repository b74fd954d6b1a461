/** Conclusions of a node from the reports of others. */
import { expect, test } from "bun:test";
import { ClusterTime } from "../../../src/cluster/peers/cluster-time.ts";
import { NodeHealth } from "../../../src/cluster/health/node-health.ts";
import { encodeReports } from "../../../src/cluster/health/node-report-format.ts";
import { nodeId } from "../../../src/core/ids.ts";
import { Random } from "../../../src/core/random.ts";
import { QUIET, StillClock } from "../leading-group.ts";
import { QUIET_REPORT } from "./quiet-report.ts";

function healthOf(members, lanes) {
  return new NodeHealth({
    environment: { log: QUIET },
    identity: { nodeId: nodeId(1) },
    settings: { electionMs: 300 },
    time: new ClusterTime(new StillClock(), QUIET),
    random: new Random(1),
    transport: { session: 1 },
    records: { access: { expect() {} } },
    members,
    lanes,
  });
}

test("a leaving member has departed only by the report of a present leader that knows it is leaving", () => {
  const list = [1, 2, 3].map((id) => ({ id, state: id === 3 ? "leaving" : "member" }));
  const members = { version: 5, list: () => list, get: (id) => list[id - 1], onChange: () => undefined };
  const lanes = [{ group: { shard: 0, accepting: false } }];
  const health = healthOf(members, lanes);
  const report = { ...QUIET_REPORT, node: 2, session: 1, version: 0 };
  const departedAfter = (membersVersion, leads) => {
    report.version += 1;
    health.heard(nodeId(2), encodeReports([{ ...report, membersVersion, leads }]));
    return health.departed.map(({ id }) => id);
  };
  const led = [{ shard: 0, term: 1, voters: [1, 2], learners: [], commitIndex: 0 }];
  expect([departedAfter(4, led), departedAfter(5, []), departedAfter(5, led)]).toEqual([[], [], [3]]);
});

test("a leader shows a new voter only after the change is committed", () => {
  const members = { list: () => [], nameOf: (id) => `n${id}`, onChange: () => undefined };
  const configuration = { voters: [1, 2, 3], learners: [] };
  const committedConfiguration = { voters: [1, 2], learners: [3] };
  const group = {
    shard: 0,
    term: 1,
    leader: 1,
    accepting: true,
    isMember: true,
    configuration,
    committedConfiguration,
  };
  const health = healthOf(members, [{ group }]);
  expect(health.groupOf(0)).toMatchObject({ voters: ["n1", "n2"], learners: ["n3"] });
  group.committedConfiguration = configuration;
  expect(health.groupOf(0)).toMatchObject({ voters: ["n1", "n2", "n3"], learners: [] });
});

/** The words of `doctor` about contact and leaders, from the verdicts of simulated nodes. */
import { peerFigures } from "../../../src/node/own-figures.ts";
import { badLinks, contactFindings, restartedMembers } from "../../../src/tools/diagnostics/contact.ts";
import { leaderBalance, passedOverMembers } from "../../../src/tools/diagnostics/leader-findings.ts";

export function doctor(cluster) {
  const reportOf = (node) => ({
    peers: peerFigures(node),
    shards: node.coordinator.status.shards().map((shard) => ({ ...shard, lags: [], levels: [] })),
  });
  const nodes = Object.values(cluster.nodes).map(({ name, running }) =>
    running === null
      ? { name, problem: "unreachable", report: null }
      : { name, problem: null, report: reportOf(running) },
  );
  const figures = { node: "n1", nodes };
  const wordsOf = (...finders) =>
    finders.flatMap((find) => Array.from(find(figures), ({ message, advice }) => `${message} ${advice}`));
  return {
    checks: wordsOf(contactFindings, leaderBalance),
    notices: wordsOf(restartedMembers, badLinks, passedOverMembers),
  };
}

/** The check of `doctor` for nodes that are too far apart for their election timeout. */
import { advisedElectionMs } from "../../core/settings/election-distance.ts";
import { showMs } from "../../core/text/quantities.ts";
import { type Finding, warning } from "./finding.ts";
import type { Figures } from "../../core/reports/shard-rows.ts";

/** There is at most one finding, for the longest round trip, because all nodes need the same value. */
export function distanceFindings({ nodes }: Figures): readonly Finding[] {
  const tooLong = nodes.flatMap(({ name, report }) => {
    const { peers = [], electionMs = Number.POSITIVE_INFINITY } = report ?? {};
    return peers.flatMap(({ name: peer, roundTripMs = 0 }) => {
      const advisedMs = advisedElectionMs(electionMs, roundTripMs);
      return advisedMs === null ? [] : { name, peer, roundTripMs, electionMs, advisedMs };
    });
  });
  const [longest] = tooLong.sort((a, b) => b.roundTripMs - a.roundTripMs);
  if (longest === undefined) return [];
  const { name, peer, roundTripMs, electionMs, advisedMs } = longest;
  const message = `The round trip from ${name} to ${peer} takes ${showMs(roundTripMs)}, which is too long for an electionMs of ${electionMs}.`;
  return [
    warning(
      name,
      message,
      `A failover may take long or not end. Set electionMs = ${advisedMs} on every node. If the two are near each other, check the bandwidth of their link instead.`,
    ),
  ];
}

/** Judges a member whose figures have not arrived in time by what the other nodes know of it. */
import { MTU_ADVICE, showShards } from "../../core/reports/lag-report.ts";
import type { NodeFigures } from "../../core/reports/node-figures.ts";
import { error, type Finding, warning } from "./finding.ts";
import { type Figures, figuresOf, laggingIn, shardRows } from "./shard-rows.ts";

/** Figures are late if they take this much longer than the round trip of their link. */
const LATE_MS = 250;

/**
 *   prompt    Its figures have arrived, or its release has none.
 *   late      Its figures are slow or missing, but its other bytes arrive, or its leaders judge its progress.
 *   blocked   The others hear it, but its link to the node that was asked has delivered nothing since the question. A
 *             dropped packet holds up all later bytes of a connection, and figures need packets of the full size.
 *   cut       The others hear it, but it is not connected to the node that was asked.
 *   mute      It is connected to a node, but none hears it.
 *   absent    It is connected to no node.
 */
type Contact = "prompt" | "late" | "blocked" | "cut" | "mute" | "absent";

export function contactOf(figures: Figures, name: string): Contact {
  const { problem = null, isHeard, roundTripMs = 0 } = figures.nodes.find((node) => node.name === name) ?? {};
  const linkOf = (report: NodeFigures | null) => report?.peers.find((peer) => peer.name === name);
  if (problem === null || problem === "outdated")
    return roundTripMs > LATE_MS + (linkOf(figuresOf(figures, figures.node))?.roundTripMs ?? 0) ? "late" : "prompt";
  if (isHeard === true) return "late";
  const links = figures.nodes.flatMap((node) => (node.name === figures.node ? [] : (linkOf(node.report) ?? [])));
  if (!links.some((link) => link.isHeard === true)) {
    const isConnected = isHeard === false || linkOf(figuresOf(figures, figures.node))?.connected === true;
    return isConnected || links.some(({ connected }) => connected) ? "mute" : "absent";
  }
  if (problem === "unreachable") return "cut";
  return isHeard === false && !laggingIn(figures).some((lag) => lag.name === name) ? "blocked" : "late";
}

/** Whether a node has its figures, or hears it. */
function isRunning(figures: Figures, name: string): boolean {
  return !["mute", "absent"].includes(contactOf(figures, name));
}

/** The running members that this node is not connected to. */
export function cutPeers(figures: Figures, name: string): readonly string[] {
  const { peers = [] } = figuresOf(figures, name) ?? {};
  return peers.filter((peer) => !peer.connected && isRunning(figures, peer.name)).map((peer) => peer.name);
}

/** The findings for all members but the absent ones. */
export function* contactFindings(figures: Figures): Iterable<Finding> {
  for (const { name } of figures.nodes) {
    const contact = contactOf(figures, name);
    if (contact === "blocked") {
      const message = `${name} runs, but its large answers do not reach ${figures.node}, so its link probably drops packets above a certain size (MTU).`;
      yield error(name, message, MTU_ADVICE);
    } else if (contact === "mute") {
      const advice =
        "It is connected, so it may be paused or overloaded, or its link drops large packets (MTU). Run doctor again.";
      yield error(name, `${name} does not answer.`, advice);
    }
    for (const peer of cutPeers(figures, name))
      yield warning(
        name,
        `${name} cannot reach ${peer}.`,
        "Check firewalls, peer addresses and the MTU between the two.",
      );
  }
}

/** Leaves out a member that does not catch up, because its leader names the cause. */
export function* lateMembers(figures: Figures): Iterable<Pick<Finding, "node" | "message" | "advice">> {
  for (const { name } of figures.nodes) {
    if (contactOf(figures, name) !== "late") continue;
    if (laggingIn(figures).some((lag) => lag.name === name && lag.cause !== undefined)) continue;
    const led = shardRows(figures).flatMap(({ shard, leader }) => (leader === name ? shard : []));
    const message = `${name} runs, but answers late${led.length > 0 ? `, which delays ${showShards(led)}` : ""}.`;
    yield { node: name, message, advice: "Its link probably lacks bandwidth. Otherwise the node is overloaded." };
  }
}

/** Whether a prompt member is behind only in the shards of late leaders. It is then not to blame. */
export function isHeldBack(figures: Figures, name: string): boolean {
  const lag = laggingIn(figures).find((one) => one.name === name);
  if (lag === undefined || lag.cause !== undefined || contactOf(figures, name) !== "prompt") return false;
  const rows = shardRows(figures);
  return lag.shards.every((shard) => contactOf(figures, rows[shard]?.leader ?? name) === "late");
}

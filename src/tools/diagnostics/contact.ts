/**
 * Shows the verdicts of the nodes on their links and on restarts (cluster/peers/link-watch.ts), and explains missing
 * figures with them.
 */
import { MTU_ADVICE, showShards } from "../../core/reports/lag-report.ts";
import { type LinkState, REPEATED_RESTARTS_MIN, RESTARTS_ADVICE } from "../../core/reports/link-report.ts";
import type { NodeFigures } from "../../core/reports/node-figures.ts";
import { showMs } from "../../core/text/quantities.ts";
import { error, type Finding, type Remark, warning } from "./finding.ts";
import { type Figures, figuresOf, laggingIn, shardRows, viewsOf } from "../../core/reports/shard-rows.ts";

/** Figures are late if they take this much longer than the round trip of their link. */
const LATE_MS = 250;

const CHECK_NETWORK = "Check the network between the two, and whether one of them is paused or overloaded.";
/** The state that says most about the cause comes first. */
const LINK_WORDS: readonly (readonly [LinkState, meaning: string, advice: string])[] = [
  ["breaking", "its connections are lost again and again", "Check the network between the two, and its MTU."],
  ["cut", "it has failed for seconds", CHECK_NETWORK],
  ["clogged", "requests wait too long behind other bytes", "Check its bandwidth, or write smaller values."],
  ["impaired", "it fails, or has just failed", CHECK_NETWORK],
  ["doubted", "it has lately failed or been clogged", `The doubt ends after a steady minute. ${CHECK_NETWORK}`],
];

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
  if (!links.some((link) => link.isHeard)) {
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

/** Null unless the member has restarted again and again. */
function restartsOf(figures: Figures, name: string): Remark | null {
  const [most] = viewsOf(figures, name)
    .flatMap(({ restarts }) => restarts ?? [])
    .sort((a, b) => b.count - a.count);
  if (most === undefined || most.count < REPEATED_RESTARTS_MIN) return null;
  const message = `${name} has restarted ${most.count} times in the last ${showMs(most.withinMs)}.`;
  return { node: name, message, advice: RESTARTS_ADVICE };
}

/** Whether the member is of no use now, so that its restarts are more than a notice. */
function isFailing(figures: Figures, name: string): boolean {
  if (!["prompt", "late", "cut"].includes(contactOf(figures, name))) return true;
  return laggingIn(figures).some((lag) => lag.name === name && lag.cause === "restarts");
}

/** The findings about contact, except that a member is absent. */
export function* contactFindings(figures: Figures): Iterable<Finding> {
  for (const { name } of figures.nodes) {
    const contact = contactOf(figures, name);
    const restarts = restartsOf(figures, name);
    // A restart resets the state "breaking", so that state belongs to the present process.
    const isBreaking = contact === "blocked" && viewsOf(figures, name).some(({ link }) => link === "breaking");
    if (restarts !== null && isFailing(figures, name) && !isBreaking)
      yield error(name, restarts.message, restarts.advice);
    else if (contact === "blocked") {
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

export function restartedMembers(figures: Figures): readonly Remark[] {
  return figures.nodes.flatMap(({ name }) => (isFailing(figures, name) ? [] : (restartsOf(figures, name) ?? [])));
}

/** The links between running members that either end does not find sound, unless a finding names them. */
export function* badLinks(figures: Figures): Iterable<Remark> {
  const running = figures.nodes.map(({ name }) => name).filter((name) => isRunning(figures, name));
  const viewOf = (from: string, to: string) => figuresOf(figures, from)?.peers.find(({ name }) => name === to);
  for (const [position, one] of running.entries()) {
    for (const other of running.slice(position + 1)) {
      const views = [viewOf(one, other), viewOf(other, one)];
      const words = LINK_WORDS.find(([state]) => views.some((view) => view?.link === state));
      if (words === undefined || views.some((view) => view?.connected === false)) continue;
      const [state, meaning, advice] = words;
      // A process that has just started may be too busy to answer.
      const isStarting = views.some((view) => view?.handicap === "restart");
      if (isStarting && (state === "impaired" || state === "doubted")) continue;
      yield { node: null, message: `The link between ${one} and ${other} is ${state}: ${meaning}.`, advice };
    }
  }
}

/** Leaves out a member that does not catch up, because its leader names the cause. */
export function* lateMembers(figures: Figures): Iterable<Remark> {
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

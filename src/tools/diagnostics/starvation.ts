/** Tells a node that gets too little processor time from one that is only busy, or whose disk is slow. */
import type { NodeFigures } from "../../core/reports/node-figures.ts";

/** A starved thread waits for a core for this share of the time, and so many times as long as it runs. */
const WAIT_SHARE_MIN = 0.1;
const WAIT_FACTOR_MIN = 4;

export const MORE_CORES =
  "Stop or move other busy programs on its machine, raise the CPU limit of its container, or give it more cores.";

/**
 * The share of the time since `before`, or else since the start, for which the main thread waited for a core. Null if
 * the node was not starved, or does not report it.
 */
export function starvedShare(now: NodeFigures, before?: NodeFigures): number | null {
  if (now.mainThread === undefined) return null;
  const waitedMs = now.mainThread.waitedMs - (before?.mainThread?.waitedMs ?? 0);
  const ranMs = now.mainThread.ranMs - (before?.mainThread?.ranMs ?? 0);
  const share = Math.min(1, waitedMs / (now.uptimeMs - (before?.uptimeMs ?? 0)));
  return share >= WAIT_SHARE_MIN && waitedMs >= WAIT_FACTOR_MIN * ranMs ? share : null;
}

/** Whether the node is starved since `before`, or has been on average since its start. */
export function wasStarved(now: NodeFigures, before?: NodeFigures): boolean {
  return (starvedShare(now, before) ?? starvedShare(now)) !== null;
}

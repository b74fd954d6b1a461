/** Hides the names of other users' buckets in figures. Main thread only. */
import { addLatencies, NO_LATENCIES } from "../../core/reports/histogram.ts";
import type { ClusterReport, NodeFigures, OperationFigures } from "../../core/reports/node-figures.ts";
import { Right } from "../../record/system/access-format.ts";
import type { Principal } from "../access/principal.ts";

/** Operations in buckets that the user cannot see count as operations without a bucket. */
export function visibleFigures(figures: NodeFigures, principal: Principal): NodeFigures {
  if (principal.mayEverywhere(Right.cluster)) return figures;
  const merged = new Map<string, OperationFigures>();
  for (const series of figures.operations) {
    const bucket = principal.sees(series.bucket) ? series.bucket : "";
    const name = `${series.protocol} ${series.command} ${bucket}`;
    const latencies = addLatencies(merged.get(name)?.latencies ?? NO_LATENCIES, series.latencies);
    merged.set(name, { ...series, bucket, latencies });
  }
  return { ...figures, operations: [...merged.values()] };
}

export function visibleClusterFigures(
  all: ClusterReport<NodeFigures>,
  principal: Principal,
): ClusterReport<NodeFigures> {
  const nodes = all.nodes.map((node) => ({ ...node, report: node.report && visibleFigures(node.report, principal) }));
  return { ...all, nodes };
}

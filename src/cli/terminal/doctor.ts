/** `doctor`: prints the checks of overview/diagnosis.ts for a running cluster. It changes nothing. */
import { styleText } from "node:util";
import type { Target } from "../../client/target.ts";
import { showCount } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { type CheckResult, diagnose, statusOf } from "../../overview/diagnosis.ts";
import type { Figures } from "../../overview/shard-rows.ts";
import { askJson } from "../cluster/cluster-admin.ts";
import { connectForReports, printJson } from "./nodes.ts";

const OBSERVED_MS = 500;
const COLORS = { ok: "green", warning: "yellow", error: "red" } as const;
const INDENT = " ".repeat(9);

/** Returns 1 if there is a finding. */
export async function runDoctor(targets: readonly Target[], isJson: boolean): Promise<number> {
  using client = await connectForReports(targets);
  const earlier = await askJson<Figures>(client, "REPORT", "FIGURES");
  await Bun.sleep(OBSERVED_MS);
  const figures = await askJson<Figures>(client, "REPORT", "FIGURES");
  const checks = diagnose(earlier, figures);
  const findings = checks.flatMap((result) => result.findings);
  const { cluster, node } = figures;
  if (isJson) printJson({ cluster, node, status: statusOf(findings), checks });
  else {
    const title = visibleText(`Cluster ${cluster}, ${showCount(figures.nodes.length, "node")}, asked through ${node}`);
    const verdict = findings.length === 0 ? "No problems found." : `${showCount(findings.length, "problem")} found.`;
    process.stdout.write([title, "", ...checks.flatMap(linesOf), "", verdict, ""].join("\n"));
  }
  return findings.length === 0 ? 0 : 1;
}

function linesOf({ check, status, findings }: CheckResult): readonly string[] {
  const word = status.padEnd(INDENT.length);
  return [
    (process.stdout.isTTY ? styleText(COLORS[status], word) : word) + check,
    ...findings.flatMap(({ message, advice }) =>
      [message, `→ ${advice}`].map((line) => `${INDENT}  ${visibleText(line)}`),
    ),
  ];
}

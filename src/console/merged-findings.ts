/** Merges a finding that every node has into one. A figure that differs between the nodes is listed for each. */
import type { Finding } from "../tools/diagnostics/finding.ts";

/** One without a severity is a notice. */
export type NodeFinding = Omit<Finding, "severity"> & Partial<Pick<Finding, "severity">>;

/** A number with its unit. Splitting a text by it puts the figures at the odd places. */
const FIGURE = /\b(\d(?:[\d.,:]*\d)?(?: (?:%|(?:[KMGTP]iB|B|[µm]?s|min|h|d)\b))?)/;
const WORD_ENDS = /([ ,:]|\.$)/;
const NODE = "\0";

/** `nodes` are those that answer, and `subject` stands for them in the message. */
export function mergedFindings(
  findings: readonly NodeFinding[],
  nodes: readonly string[],
  subject: string,
): readonly NodeFinding[] {
  const wording = (text: string): string[] => text.split(FIGURE).filter((_, i) => i % 2 === 0);
  const groups = Map.groupBy(findings, (one) =>
    JSON.stringify([one.severity, wording(withoutNode(one)), wording(one.advice)]),
  );
  return [...groups.values()].flatMap((group) => {
    const isOfAll = group.length === nodes.length && nodes.every((name) => group.some(({ node }) => node === name));
    if (!isOfAll || nodes.length < 2) return group;
    const message = mergedText(group, withoutNode).replace(NODE, (_, at) =>
      at === 0 ? subject[0]!.toUpperCase() + subject.slice(1) : subject,
    );
    return { ...group[0], node: null, message, advice: mergedText(group, ({ advice }) => advice) };
  });
}

function withoutNode({ node, message }: NodeFinding): string {
  const words = message.split(WORD_ENDS);
  const at = node === null ? -1 : words.indexOf(node);
  return at < 0 ? message : words.with(at, NODE).join("");
}

/** The texts differ only in their figures. */
function mergedText(group: readonly NodeFinding[], textOf: (finding: NodeFinding) => string): string {
  const texts = group.map((finding) => textOf(finding).split(FIGURE));
  const merged = (part: string, i: number): string =>
    texts.every((parts) => parts[i] === part)
      ? part
      : group.map(({ node }, at) => `${texts[at]![i]} (${node})`).join(", ");
  return texts[0]!.map(merged).join("");
}

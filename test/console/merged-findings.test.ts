/** The findings that the console shows once for all nodes. */
import { expect, test } from "bun:test";
import { mergedFindings } from "../../src/console/merged-findings.ts";
import { error, warning } from "../../src/tools/diagnostics/finding.ts";

const NODES = ["n1", "n2", "a"];
const fewFiles = (node: string) => warning(node, `${node} may open only 1,024 files.`, "Raise it to 65536.");

test("a finding of all nodes is shown once, with the figures that differ", () => {
  const times = ["30 ms", "1.5 s", "30 ms"];
  const slow = NODES.map((node, i) => warning(node, `The disk of ${node} is slow: a write takes ${times[i]}.`, "SSD"));
  const other = error(null, "There is no leader of shard 1.", "Wait.");
  expect(mergedFindings([other, ...NODES.map(fewFiles), ...slow], NODES, "each node")).toEqual([
    other,
    warning(null, "Each node may open only 1,024 files.", "Raise it to 65536."),
    warning(null, "The disk of each node is slow: a write takes 30 ms (n1), 1.5 s (n2), 30 ms (a).", "SSD"),
  ]);
});

test("findings stay apart if a node lacks them, has another severity or advice, or is alone", () => {
  const two = ["n1", "n2"].map(fewFiles);
  for (const third of [
    [],
    fewFiles("n1"),
    { ...fewFiles("a"), severity: "error" },
    { ...fewFiles("a"), advice: "No." },
  ])
    expect(mergedFindings(two.concat(third), NODES, "each node")).toEqual(two.concat(third));
  expect(mergedFindings([fewFiles("n1")], ["n1"], "each node")).toEqual([fewFiles("n1")]);
});

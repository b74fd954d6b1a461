/**
 * Loaded into a node by calls.ts. Adds a counter to every function of src/ that the main thread loads, getters and arrow
 * functions included. Each message from the parent is answered with the counts since the last one.
 */
import { readFileSync } from "node:fs";
import ts from "typescript";

const FUNCTIONS_MAX = 65_536;
const names: string[] = [];
const counts = new Float64Array(FUNCTIONS_MAX);

function withCounters(path: string): string {
  const file = ts.createSourceFile(path, readFileSync(path, "utf8"), ts.ScriptTarget.ESNext, true);
  let contents = "";
  let copied = 0;
  const insert = (position: number, code: string): void => {
    contents += file.text.slice(copied, position) + code;
    copied = position;
  };
  const visit = (node: ts.Node): void => {
    const owner = node.parent as ts.FunctionLikeDeclaration | undefined;
    const isBody = ts.isFunctionLike(owner) && owner.body === node;
    if (isBody) {
      const name = owner.name?.getText() ?? `line ${file.getLineAndCharacterOfPosition(node.getStart()).line + 1}`;
      const counter = `callCounts[${names.push(`${path.split("/src/").at(-1)} ${name}`) - 1}]++`;
      if (ts.isBlock(node)) insert(node.getStart() + 1, `${counter};`);
      else insert(node.getStart(), `(${counter},`);
    }
    ts.forEachChild(node, visit);
    if (isBody && !ts.isBlock(node)) insert(node.end, ")");
  };
  visit(file);
  return contents + file.text.slice(copied);
}

Object.assign(globalThis, { callCounts: counts });
if (Bun.isMainThread) {
  Bun.plugin({
    name: "count calls",
    setup(build) {
      build.onLoad({ filter: /\/src\/.*\.ts$/ }, ({ path }) => ({ contents: withCounters(path), loader: "ts" }));
    },
  });
  process.on("message", () => {
    process.send?.(names.map((name, i) => [name, counts[i]]).filter(([, count]) => count !== 0));
    counts.fill(0);
  });
}

/** Prints the places where the source takes a Buffer for a Uint8Array, for plain-bytes.long.test.ts. */
import { join, relative } from "node:path";
import ts from "typescript";

const ROOT = join(import.meta.dir, "..");
/** The functions of these files accept a Buffer. They neither keep it nor call its `slice`. */
const READERS = /\/node_modules\/|\/src\/core\/bytes\/bytes\.ts$/;
const CONTAINERS = ["Promise", "Array", "ReadonlyArray"];
/** These expressions have the value of one of their parts. */
const PASSING = [
  ts.isConditionalExpression,
  ts.isParenthesizedExpression,
  ts.isAwaitExpression,
  ts.isArrayLiteralExpression,
  (node) => ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.QuestionQuestionToken,
];

const config = ts.getParsedCommandLineOfConfigFile(join(ROOT, "tsconfig.json"), {}, ts.sys);
const program = ts.createProgram(config.fileNames, config.options);
const checker = program.getTypeChecker();

function holds(type: ts.Type | undefined, name: string, depth = 0): boolean {
  if (type === undefined || depth > 3) return false;
  if (type.isUnion()) return type.types.some((one) => holds(one, name, depth + 1));
  if (!CONTAINERS.includes(type.symbol?.name)) return type.symbol?.name === name;
  return checker.getTypeArguments(type).some((one) => holds(one, name, depth + 1));
}

/** Whether the code around an expression with a Buffer takes it for a Uint8Array, or calls its `slice`. */
function isWidened(node: ts.Node): boolean {
  const { parent } = node;
  if (ts.isPropertyAccessExpression(parent)) return parent.name.text === "slice";
  if (ts.isCallExpression(parent) || ts.isNewExpression(parent)) {
    const callee = checker.getResolvedSignature(parent)?.declaration?.getSourceFile().fileName ?? "";
    if (READERS.test(callee) && !/\.(push|unshift|set)$/.test(parent.expression.getText())) return false;
  }
  if (PASSING.some((is) => is(parent))) return isWidened(parent);
  const wanted = checker.getContextualType(node);
  if (wanted !== undefined && !ts.isVariableDeclaration(parent)) return holds(wanted, "Uint8Array");
  // An object without a declared type may be passed on as any type that it fits.
  if (ts.isPropertyAssignment(parent) || ts.isShorthandPropertyAssignment(parent)) return true;
  return ts.isVariableDeclaration(parent) && holds(checker.getTypeAtLocation(parent), "Uint8Array");
}

function widenedBuffersIn(file: ts.SourceFile): string[] {
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    const isValue = ts.isCallExpression(node) || ts.isPropertyAccessExpression(node) || ts.isIdentifier(node);
    const isNamed = node.parent?.name === node && !ts.isShorthandPropertyAssignment(node.parent);
    const isOnlyRead = node.parent && ts.isPropertyAccessExpression(node.parent) && node.parent.name.text !== "slice";
    const isCandidate = isValue && !isNamed && !isOnlyRead && !ts.isTypeNode(node.parent);
    if (isCandidate && holds(checker.getTypeAtLocation(node), "Buffer") && isWidened(node)) {
      const { line } = file.getLineAndCharacterOfPosition(node.getStart());
      found.push(`${relative(ROOT, file.fileName)}:${line + 1}: ${node.getText()}`);
    }
    ts.forEachChild(node, visit);
  };
  visit(file);
  return found;
}

const files = program.getSourceFiles().filter(({ fileName }) => relative(ROOT, fileName).startsWith("src/"));
console.log(JSON.stringify({ fileCount: files.length, widened: files.flatMap(widenedBuffersIn) }));

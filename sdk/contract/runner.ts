/** Talks to the runner of one language, and compares its results with the expected ones. */
import { type Command, ROOT } from "./language.ts";

/** This limit only ends a runner that hangs. */
const STEP_MS_MAX = 90_000;

export type Step = { readonly op: string } & Record<string, unknown>;
export type Variables = Map<string, unknown>;

/** An integer beyond 2^53 becomes a bigint. */
export function parse(text: string) {
  return JSON.parse(text, (_, value, { source }) =>
    typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );
}

function stringify(value: unknown): string {
  return JSON.stringify(value, (_, item) => {
    if (Object.is(item, -0)) return JSON.rawJSON("-0.0");
    if (typeof item === "number" && Math.abs(item) > 2 ** 53) return JSON.rawJSON(item.toExponential());
    return typeof item === "bigint" ? JSON.rawJSON(String(item)) : item;
  });
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;
const isVariable = (value: unknown): value is string => typeof value === "string" && /^\$\w+$/.test(value);

function substituted(value: unknown, variables: Variables): unknown {
  if (isVariable(value) && variables.has(value)) return variables.get(value);
  if (Array.isArray(value)) return value.map((item) => substituted(item, variables));
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, substituted(item, variables)]));
}

/** With `isWhole`, an object may have no other fields than the expected ones. */
function matches(expected: unknown, actual: unknown, variables: Variables, isWhole = false): boolean {
  if (isVariable(expected)) {
    if (variables.has(expected)) return matches(variables.get(expected), actual, variables, true);
    if (expected !== "$_") variables.set(expected, actual);
    return actual !== null && actual !== undefined;
  }
  // Some languages write a large double without an exponent.
  if (typeof expected === "number" && typeof actual === "bigint") return expected === Number(actual);
  if (!isObject(expected) || !isObject(actual)) return expected === actual;
  if (Array.isArray(expected) !== Array.isArray(actual)) return false;
  const names = Object.keys(expected);
  if ((isWhole || Array.isArray(expected)) && names.length !== Object.keys(actual).length) return false;
  return names.every(
    (name) =>
      Object.hasOwn(actual, name) && matches(expected[name], actual[name], variables, isWhole || name === "value"),
  );
}

export class Runner {
  readonly #command: Command;
  #child: Bun.Subprocess<"pipe", "pipe", "inherit"> | null = null;
  #lines: AsyncGenerator<string> | null = null;

  constructor(command: Command) {
    this.#command = command;
  }

  /** Returns the result. A runner that has ended is started again. */
  async send(step: Step) {
    const child = this.#child ?? this.#start();
    using _timer = setTimeout(() => child.kill("SIGKILL"), STEP_MS_MAX);
    child.stdin.write(`${stringify(step)}\n`);
    await child.stdin.flush();
    const { done, value } = await this.#lines!.next();
    if (!done) return parse(value);
    this.#child = null;
    throw new Error(`the runner ended with ${await child.exited} at ${stringify(step).slice(0, 300)}`);
  }

  /** Sends a step without its `ok` or `error`, and throws unless the result is that. Returns the actual `ok`. */
  async expect({ ok, error, ...rest }: Step, variables: Variables = new Map()) {
    const step = substituted(rest, variables) as Step;
    const result = await this.send(step);
    const expected = Array.isArray(error)
      ? { error: { code: error[0], retry: error[1], ...(error[2] && { results: error[2] }) } }
      : { ok };
    if (ok === undefined && error === undefined ? "ok" in result : matches(expected, result, variables))
      return result.ok;
    const [sent, wanted, got] = [step, expected, result].map((value) => stringify(value).slice(0, 1_000));
    throw new Error(`step      ${sent}\nexpected  ${wanted}\nreceived  ${got}`);
  }

  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    child?.kill("SIGKILL");
    await child?.exited;
  }

  #start() {
    const { argv, cwd = ROOT, env } = this.#command;
    const options = { cwd, env: { ...process.env, ...env } };
    this.#child = Bun.spawn([...argv], { ...options, stdin: "pipe", stdout: "pipe", stderr: "inherit" });
    this.#lines = linesOf(this.#child.stdout);
    return this.#child;
  }
}

async function* linesOf(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  let rest = "";
  for await (const text of stream.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + text).split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
}

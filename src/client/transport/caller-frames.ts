/**
 * Adds the frames of the calling program to the stack of an error. Most errors are created when a reply arrives, and
 * their own frames show only the library.
 *
 * A stack that is captured when the call begins is complete, but costs more than a fast call. So it is captured
 * only up to a rate. Beyond it an error gets the functions that await the call, which the runtime knows at no cost.
 * Bun does not count a module's top level, a loop with `for await` and a query among those.
 */
import { EnvelopeError } from "../../core/errors.ts";

const CAPTURES_PER_MS = 0.5;
const CAPTURES_IN_BURST = 256;
/** Above the rate, the clock is read only once in so many calls. */
const CALLS_PER_REFILL = 32;
/** Writes that fail together may share one error. */
const STACK_LENGTH_MAX = 8192;
/** Runtimes print about ten frames, and those of the library must leave room. */
const OWN_FRAMES_KEPT = 2;
const FRAME = /^\s+at /;

type Method = (this: unknown, ...args: unknown[]) => unknown;

const framed = new WeakSet<Error>();
let captures = CAPTURES_IN_BURST;
let refilledMs = 0;
let skippedCount = 0;

/** The stack of a call that begins, or null above the rate. */
export function callOrigin(): Error | null {
  return mayCapture() ? new Error() : null;
}

function mayCapture(): boolean {
  if (captures < 1) {
    if (++skippedCount % CALLS_PER_REFILL !== 1) return false;
    const nowMs = performance.now();
    captures = Math.min(CAPTURES_IN_BURST, captures + Math.max(0, nowMs - refilledMs) * CAPTURES_PER_MS);
    refilledMs = nowMs;
    if (captures < 1) return false;
    skippedCount = 0;
  }
  captures -= 1;
  return true;
}

/** Wraps the `async` methods of a class, apart from those that use `withFrames` themselves. */
export function addCallerFrames<Instance extends object>(prototype: Instance, except: readonly string[] = []): void {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    const isAsync = value?.[Symbol.toStringTag] === "AsyncFunction";
    if (isAsync && !except.includes(name)) addCallerFramesTo(prototype, name as keyof Instance);
  }
}

/** Wraps methods that return a promise, a query or an asynchronous generator. */
export function addCallerFramesTo<Instance extends object>(prototype: Instance, ...names: (keyof Instance)[]): void {
  for (const name of names) {
    const method = prototype[name] as Method;
    const value: Method = function (...args) {
      const origin = callOrigin();
      const result = method.apply(this, args);
      if (result instanceof Promise) return awaited(result, origin);
      if (origin === null) return result;
      const other = result as PromiseLike<unknown> | AsyncIterable<unknown>;
      return "then" in other ? framedQuery(other, origin) : framedItems(other, origin);
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}

/** This adds a step to each item, so scans and queries call `withFrames` themselves. */
async function* framedItems(items: AsyncIterable<unknown>, origin: Error): AsyncGenerator<unknown> {
  try {
    yield* items;
  } catch (cause) {
    throw withFrames(cause, origin);
  }
}

async function awaited(result: Promise<unknown>, origin: Error | null): Promise<unknown> {
  try {
    return await result;
  } catch (cause) {
    throw withFrames(cause, origin);
  }
}

function framedQuery(query: PromiseLike<unknown>, origin: Error): unknown {
  const start = query.then.bind(query);
  const fail = (cause: unknown): Promise<never> => Promise.reject(withFrames(cause, origin));
  const value: typeof start = (fulfilled, rejected) => start(null, fail).then(fulfilled, rejected);
  // biome-ignore lint/suspicious/noThenProperty: a query is awaited
  return Object.defineProperty(query, "then", { value, configurable: true });
}

/** Without an origin, call it in an `async` function. The errors of the program's own functions stay as they are. */
export function withFrames(cause: unknown, origin: Error | null): unknown {
  if (!(cause instanceof EnvelopeError)) return cause;
  const { stack } = cause;
  if (typeof stack !== "string" || stack.length > STACK_LENGTH_MAX) return cause;
  const isFrame = (line: string): boolean => FRAME.test(line);
  let frameCount = 0;
  const own = linesOf(stack).filter((line) => framed.has(cause) || !isFrame(line) || ++frameCount <= OWN_FRAMES_KEPT);
  // The first frame is a function of this file.
  const frames = linesOf(String((origin ?? new Error()).stack))
    .filter(isFrame)
    .slice(1);
  cause.stack = [...own, ...frames.filter((frame) => !own.includes(frame))].join("\n");
  framed.add(cause);
  return cause;
}

/** Bun prints a changed stack only up to the first frame without a name, such as that of a module's top level. */
function linesOf(stack: string): string[] {
  return stack.split("\n").map((line) => line.replace(/^(\s+at )([^()]+:\d+)$/, "$1<anonymous> ($2)"));
}

/**
 * A client that sends a pipeline of dependent commands on keys that only this pipeline uses. So each reply is known in
 * advance, and a command that runs twice, out of order or not at all changes one of them. A read that sees a later
 * write does too. At the end, another connection reads all keys.
 *
 * One bucket has a small quota, so its leader refuses writes between those that it accepts. A refused write must have
 * no effect. After an unknown outcome, the rest of a pipeline is not judged.
 */
import { waiterOf } from "../../cluster/api/request.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import { CommandType } from "../../record/command-format.ts";
import { OK, type Result } from "../../record/result.ts";
import { errorsIn, isUnknown } from "../checks/client-errors.ts";
import { i64Bytes, read, reading, type Request, transact, write, writing } from "../requests.ts";
import { createBucket, type Task, type Tasks } from "../tasks.ts";

const SPREAD = "8";
const TIGHT = "tight";
/** The quota is used up by a few of these values. */
const BALLAST = "~".repeat(600);
const QUOTA_BYTES = 2000;
const COMMANDS_MAX = 12;
const THINK_MS_MAX = 40;

interface Step {
  readonly verb: "get" | "set" | "append" | "incr" | "del";
  readonly key: string;
  readonly value: string;
}

/** Several steps are atomic: `isBulk` as in MSET and MGET, and otherwise as in MULTI. */
interface Command {
  readonly steps: readonly Step[];
  readonly isBulk: boolean;
}

/** The reply of each step, or the outcome of a command that has failed. */
type Reply = readonly string[] | "refused" | "unknown";

const TYPES = {
  set: CommandType.put,
  append: CommandType.append,
  incr: CommandType.increment,
  del: CommandType.delete,
} as const;

export function startPipeliners(tasks: Tasks, count: number, giveUpMs: number): void {
  const { random } = tasks;
  let pipelineCount = 0;
  function* work(): Task {
    yield* createBucket(TIGHT, { placement: "single", quotaBytes: QUOTA_BYTES });
    while (!tasks.isClosing) yield* runPipeline(tasks, `line${++pipelineCount}`);
  }
  tasks.start("pipelines", Array.from({ length: count }, work), {
    giveUpMs,
    delayMs: () => random.fraction() * THINK_MS_MAX,
  });
}

function* runPipeline(tasks: Tasks, name: string): Task {
  const { random } = tasks;
  const bucket = random.chance(0.3) ? TIGHT : SPREAD;
  const commands = bucket === TIGHT ? beyondQuota(random, name) : mixedCommands(random, name);
  const keys = [...new Set(commands.flatMap(({ steps }) => steps.map(({ key }) => key)))];
  const audit = keys.map((key) => single("get", key));
  const replies = yield* send(tasks, bucket, commands);
  if (replies.length > 0) replies.push(...(yield* send(tasks, bucket, audit)));
  const all = [...commands, ...audit];
  const wrong = firstWrong(all, replies);
  if (wrong !== null) {
    const lines = all.map(({ steps }, at) => `\n  ${steps.map(inWords).join(", ")} → ${replies[at]}`);
    tasks.violations.push(`command ${wrong + 1} of a pipeline has a wrong reply:${lines.join("")}`.replace(/~+/g, "~"));
  }
  if (replies.length === all.length && !replies.includes("unknown")) tasks.work.pipelines += 1;
  if (bucket === TIGHT)
    yield* send(
      tasks,
      bucket,
      keys.map((key) => single("del", key)),
    );
}

function single(verb: Step["verb"], key: string, value = ""): Command {
  return { steps: [{ verb, key, value }], isBulk: false };
}

function inWords({ verb, key, value }: Step): string {
  return `${verb} ${key} ${value}`.trim();
}

/** Every written value is unique, as committed-writes.ts requires. */
function mixedCommands(random: Random, name: string): Command[] {
  const registers = [`${name}/a`, `${name}/b`, `${name}/c`].slice(0, random.between(1, 3));
  let stepCount = 0;
  const stepOf = (verb: Step["verb"], key = random.pick(registers)): Step => {
    stepCount += 1;
    if (verb === "incr") return { verb, key: `${name}/n`, value: String(2n ** BigInt(stepCount)) };
    return { verb, key, value: verb === "set" || verb === "append" ? `${stepCount};` : "" };
  };
  const anyStep = (): Step =>
    stepOf(random.pick(["get", "get", "get", "set", "set", "append", "incr", "del"] as const));
  const atomicChance = random.pick([0, 0.3]);
  return Array.from({ length: random.between(2, COMMANDS_MAX) }, () => {
    if (!random.chance(atomicChance)) return { steps: [anyStep()], isBulk: false };
    if (random.chance(0.5)) return { steps: [anyStep(), anyStep(), anyStep()], isBulk: false };
    const verb = random.pick(["get", "set"] as const);
    return { steps: registers.map((key) => stepOf(verb, key)), isBulk: true };
  });
}

/** The bucket fills up and is emptied again. A refused write would be accepted if it came later. */
function beyondQuota(random: Random, name: string): Command[] {
  const keys = Array.from({ length: random.between(3, 6) }, (_, i) => `${name}/${i}`);
  const fill = keys.map((key) => single("set", key, BALLAST));
  const reads = random.chance(0.5) ? [single("get", keys.at(-1)!)] : [];
  return [...fill, ...reads, ...keys.map((key) => single("del", key))];
}

/** Sends the commands on one connection, some of them later. Returns no replies if the client gives up. */
function* send(tasks: Tasks, bucket: string, commands: readonly Command[]): Task<Reply[]> {
  const replies: Reply[] = [];
  const answer = yield (node, waiter, tag, ordering) => {
    let openCount = commands.length;
    const sendFrom = (first: number): void => {
      const end = tasks.random.chance(0.5) ? commands.length : tasks.random.between(first + 1, commands.length);
      for (let at = first; at < end; at++) {
        const answered = (result: Result): void => {
          waiter.judge?.(result);
          if (replies[at] !== undefined) tasks.violations.push("a command of a pipeline was answered twice");
          replies[at] = replyOf(result);
          if (--openCount === 0) waiter.resolve(tag, OK);
        };
        requestOf(bucket, commands[at]!, mode)(node, waiterOf(answered), 0, ordering);
      }
      node.clients.executeReads();
      if (end < commands.length) tasks.later(tasks.random.fraction() * THINK_MS_MAX, () => sendFrom(end));
    };
    const mode = tasks.random.pick(["linearizable", "linearizable", "lease", "follower"] as const);
    sendFrom(0);
  };
  return answer.kind === "ok" ? replies : [];
}

function requestOf(bucket: string, { steps, isBulk }: Command, mode: Parameters<typeof read>[2]): Request {
  const operations = steps.map(({ verb, key, value }) =>
    verb === "get"
      ? reading(utf8(key))
      : writing(TYPES[verb], utf8(key), verb === "incr" ? i64Bytes(BigInt(value)) : utf8(value)),
  );
  const first = operations[0]!;
  if (isBulk || steps.length > 1) return transact(bucket, { conditions: [], operations, isBulk });
  return first.kind === "write" ? write(bucket, first) : read(bucket, first.key, mode, 0, false);
}

function replyOf(result: Result): Reply {
  const errors = errorsIn(result);
  if (errors.length > 0) return result.kind === "error" && !isUnknown(result) ? "refused" : "unknown";
  return (result.kind === "results" ? result.results : [result]).map((one) => {
    if (one.kind === "version") return text(one.value);
    return one.kind === "integer" ? String(one.value) : one.kind;
  });
}

/** The position of the first reply that differs from executing the commands one after another. */
function firstWrong(commands: readonly Command[], replies: readonly Reply[]): number | null {
  const values = new Map<string, string>();
  for (const [at, reply] of replies.entries()) {
    if (reply === "unknown") break;
    if (reply !== "refused" && commands[at]!.steps.some((step, i) => execute(values, step) !== reply[i])) return at;
  }
  return null;
}

function execute(values: Map<string, string>, { verb, key, value }: Step): string {
  const old = values.get(key);
  if (verb === "get") return old ?? "nil";
  if (verb === "del") return String(Number(values.delete(key)));
  const next =
    verb === "incr" ? String(BigInt(old ?? 0) + BigInt(value)) : verb === "set" ? value : (old ?? "") + value;
  values.set(key, next);
  return verb === "set" ? "ok" : verb === "incr" ? next : String(next.length);
}

/**
 * Times the commands of one RESP connection. Replies leave in order, so a run has ended when the slot of its last command is no
 * longer open. The clock is read once for each write to the socket. Main thread only.
 */
import { ANSWERING, type AnswerTimes } from "../../cluster/answer-times.ts";
import type { OperationKind } from "../../core/node-figures.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { CommandInfo } from "../command-info.ts";
import type { Operations, TimedClient } from "./operations.ts";
import { shortened, type TimedRun } from "./timed-run.ts";

/** Redis's limits for an entry of its slow log, without the command's name. */
const ARGUMENTS_MAX = 31;
const ARGUMENT_BYTES_MAX = 128;
const LOWER_A = 0x61;

/** Commands on data whose keys have no fixed place among the arguments. */
const KINDS: ReadonlyMap<string, OperationKind> = new Map([
  ...["scan", "keys", "dbsize", "randomkey", "read", "eval_ro", "evalsha_ro"].map((name) => [name, "read"] as const),
  ...["exec", "commit", "eval", "evalsha", "flushdb"].map((name) => [name, "write"] as const),
]);

/** Commands beside those on data whose arguments are shown. The others may contain passwords or tokens. */
const WITHOUT_SECRETS: ReadonlySet<string> = new Set([
  "bucket",
  "client",
  "debug",
  "info",
  "member",
  "select",
  "slowlog",
  "use",
]);

/** A connection of the client port. Times are on the monotonic clock. */
export interface TimedConnection extends TimedClient {
  readonly lastInputMs: number;
  readonly resumedMs: number;
}

export class CommandTimer {
  readonly #operations: Operations;
  readonly #client: TimedConnection;
  /** The list of open runs. */
  #first: TimedRun | null = null;
  #last: TimedRun | null = null;
  /** Commands may join this one too, because pipelines often alternate between two commands. */
  #beforeLast: TimedRun | null = null;
  #times: AnswerTimes | null = null;

  constructor(operations: Operations, client: TimedConnection) {
    this.#operations = operations;
    this.#client = client;
  }

  /** Call it before the handler. Afterwards set `awaited` of the result to the tag of the newest slot. */
  begin(name: string, bucket: string, entry: CommandInfo, request: RequestArguments): TimedRun {
    const last = this.#last;
    const joins = last !== null && this.#operations.joins(last, name, bucket, this.#client.lastInputMs);
    return joins ? last : this.#otherRun(name, bucket, entry, request);
  }

  /** A result has arrived. The last one before a write to the socket is the one that the replies waited for. */
  answered(): void {
    const { times } = ANSWERING;
    if (times !== null) this.#times = times;
  }

  /** Replies have been handed to the socket. */
  sent(slots: { isOpen(tag: number): boolean }): void {
    let run = this.#first;
    if (run === null || slots.isOpen(run.awaited)) return;
    const nowMs = this.#operations.clock.monotonicMs();
    do {
      const next: TimedRun | null = run.next;
      run.times = this.#times;
      this.#operations.end(run, "resp", this.#client, nowMs);
      run = next;
    } while (run !== null && !slots.isOpen(run.awaited));
    this.#first = run;
    this.#beforeLast = null;
    this.#times = null;
    if (run === null) this.#last = null;
  }

  /** Ends all runs, because a client that gives up has often waited longest. */
  closed(): void {
    this.sent({ isOpen: () => false });
  }

  #otherRun(name: string, bucket: string, entry: CommandInfo, request: RequestArguments): TimedRun {
    const operations = this.#operations;
    const { lastInputMs, resumedMs } = this.#client;
    const earlier = this.#beforeLast;
    if (earlier !== null && operations.joins(earlier, name, bucket, lastInputMs)) return earlier;
    const run = operations.begin(name, kindOf(entry), bucket, lastInputMs, resumedMs);
    keepArguments(run, entry, request, operations.logsAll);
    if (this.#last === null) this.#first = run;
    else this.#last.next = run;
    this.#beforeLast = this.#last;
    this.#last = run;
    return run;
  }
}

function kindOf({ name, keys, flags }: CommandInfo): OperationKind {
  if (keys[0] === 0) return KINDS.get(name) ?? "other";
  return flags[0] === "write" ? "write" : "read";
}

/** The request's bytes are gone when it turns out to be slow, and copying all arguments of every command would cost too much. */
function keepArguments(run: TimedRun, entry: CommandInfo, request: RequestArguments, wantsAll: boolean): void {
  const first = run.command === entry.name ? 1 : 2;
  run.isUpperCase = request.bytes[request.starts[0]!]! < LOWER_A;
  run.argumentCount = request.count - first;
  if (run.argumentCount === 0) return;
  if (run.kind !== "other" && !wantsAll) run.keepKey(request.bytes, request.starts[first]!, request.ends[first]!);
  else if (run.kind !== "other" || WITHOUT_SECRETS.has(entry.name)) run.texts = textsOf(request, first);
}

function textsOf(request: RequestArguments, first: number): readonly string[] {
  const count = request.count - first;
  return Array.from({ length: count > ARGUMENTS_MAX ? ARGUMENTS_MAX - 1 : count }, (_, i) => {
    const argument = request.view(first + i);
    return shortened(argument.subarray(0, ARGUMENT_BYTES_MAX), argument.length);
  });
}

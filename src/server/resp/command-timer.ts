/**
 * Times the commands of one RESP connection. Replies leave in order, so a run has ended when the slot of its last
 * command is no longer open. Main thread only.
 */
import { ANSWERING, type AnswerTimes } from "../../cluster/api/answer-times.ts";
import type { OperationKind } from "../../core/reports/node-figures.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { CommandInfo } from "../command-api/command-info.ts";
import type { Operations, RunTimer, TimedConnection } from "../monitor/operations.ts";
import { shortened, type TimedRun } from "../monitor/timed-run.ts";

/** Redis's limits for an entry of its slow log, without the command's name. */
const ARGUMENTS_MAX = 31;
const ARGUMENT_BYTES_MAX = 128;
const LOWER_A = 0x61;

interface OpenSlots {
  isOpen(tag: number): boolean;
}

export class CommandTimer implements RunTimer {
  readonly #operations: Operations;
  readonly #client: TimedConnection;
  readonly #slots: OpenSlots;
  /** The list of open runs. */
  #first: TimedRun | null = null;
  #last: TimedRun | null = null;
  /** The runs that commands may still join: two, because pipelines often alternate between two commands. */
  #newest: TimedRun | null = null;
  #earlier: TimedRun | null = null;
  #times: AnswerTimes | null = null;

  constructor(operations: Operations, client: TimedConnection, slots: OpenSlots) {
    this.#operations = operations;
    this.#client = client;
    this.#slots = slots;
  }

  /** Later commands begin new runs. Call it when bytes arrive. */
  seal(): void {
    this.#newest = null;
    this.#earlier = null;
  }

  /** Call it before the handler. Afterwards set `awaited` of the result to the tag of the newest slot. */
  begin(name: string, bucket: string, entry: CommandInfo, request: RequestArguments): TimedRun {
    const newest = this.#newest;
    return newest?.takes(name, bucket) ? newest : this.#otherRun(name, bucket, entry, request);
  }

  /** A result has arrived. The last one before a write to the socket is the one that the replies waited for. */
  answered(): void {
    const { times } = ANSWERING;
    if (times !== null) this.#times = times;
  }

  /** Replies have been handed to the socket. */
  sent(): void {
    this.seal();
    this.#operations.endSoon(this);
  }

  endAnswered(nowMs: number): void {
    const first = this.#first;
    while (this.#first !== null && !this.#slots.isOpen(this.#first.awaited)) this.#end(this.#first, nowMs);
    if (this.#first !== first) this.#times = null;
  }

  /** Ends all runs, because a client that gives up has often waited longest. */
  closed(): void {
    while (this.#first !== null) this.#end(this.#first, this.#operations.clock.monotonicMs());
  }

  #end(first: TimedRun, nowMs: number): void {
    this.seal();
    this.#first = first.next;
    if (first.next === null) this.#last = null;
    first.times = this.#times;
    this.#operations.end(first, "resp", this.#client, nowMs);
  }

  #otherRun(name: string, bucket: string, entry: CommandInfo, request: RequestArguments): TimedRun {
    const earlier = this.#earlier;
    if (earlier?.takes(name, bucket)) return earlier;
    const operations = this.#operations;
    const run = operations.begin(name, kindOf(entry), bucket, this.#client.lastInputMs, this.#client.resumedMs);
    keepArguments(run, entry, request, operations.logsAll);
    if (this.#last === null) this.#first = run;
    else this.#last.next = run;
    this.#last = run;
    this.#earlier = this.#newest;
    this.#newest = run;
    return run;
  }
}

function kindOf({ keys, timedAs, isWrite }: CommandInfo): OperationKind {
  if (keys[0] === 0) return timedAs ?? "other";
  return isWrite ? "write" : "read";
}

/**
 * The request's bytes are gone when it turns out to be slow, and copying all arguments of every command would cost too
 * much.
 */
function keepArguments(run: TimedRun, entry: CommandInfo, request: RequestArguments, wantsAll: boolean): void {
  const first = run.command === entry.name ? 1 : 2;
  run.isUpperCase = request.bytes[request.starts[0]!]! < LOWER_A;
  run.argumentCount = request.count - first;
  if (run.argumentCount === 0) return;
  if (run.kind !== "other" && !wantsAll) run.keepKey(request.bytes, request.starts[first]!, request.ends[first]!);
  else if (run.kind !== "other" || entry.hasNoSecrets) run.texts = textsOf(request, first);
}

function textsOf(request: RequestArguments, first: number): readonly string[] {
  const count = request.count - first;
  return Array.from({ length: count > ARGUMENTS_MAX ? ARGUMENTS_MAX - 1 : count }, (_, i) => {
    const argument = request.view(first + i);
    return shortened(argument.subarray(0, ARGUMENT_BYTES_MAX), argument.length);
  });
}

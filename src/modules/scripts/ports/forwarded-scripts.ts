/**
 * The leader's side of remote-queue.ts. The *forwarded scripts* of a follower join the queue of their bucket.
 * When a forwarded script needs its own node, or would hold up the queue, all unfinished jobs of its client in that
 * call are returned without any effect.
 *
 * Each commit of forwarded scripts is logged with a note that has the answer to their call so far. If this node is
 * lost, the notes are the answer, and the jobs that they lack have had no effect. Main thread only.
 */
import { type ScriptCall, ScriptRoutes } from "../node.ts";
import { ownedResult } from "../../../cluster/commit/read-results.ts";
import { decodeWhole, encodeWhole } from "../../../core/bytes/message-fields.ts";
import type { Timer } from "../../../env/clock.ts";
import type { Receipt } from "../../../record/receipt-format.ts";
import { errorResult, integerResult, NIL, OK, type Result } from "../../../record/result.ts";
import { resultBytes } from "../../../record/result-bytes.ts";
import { RESULT } from "../../../record/result-format.ts";
import { SERIES_NOTE } from "../../../record/series-format.ts";
import { ANYBODY, Principal } from "../../../server/access/principal.ts";
import {
  type BatchNote,
  type Caller,
  type Forwarded,
  type Invocation,
  isJoined,
  type Job,
  type NoteOf,
  type Script,
  type ScriptStore,
} from "../../../server/command-api/scripting.ts";
import type { Functions } from "./functions.ts";
import { isFunction } from "./library.ts";
import { ABANDONED } from "./script-queue.ts";
import { scriptSettingsOf } from "./remote-queue.ts";
import type { ScriptHost } from "./scheduler.ts";
import { SCRIPT_CALL, type SentJob, type SentScripts } from "./script-call-format.ts";

/** The replies of one call together. */
const REPLY_BYTES_MAX = 8 * 1024 * 1024;
/** Jobs that have waited for this share of `requestTimeoutMs` are returned, before the follower gives up. */
const WAIT_SHARE_MAX = 0.2;
/** A longer reply of a joined read is logged only if no placeholder can stand for it. */
const NOTED_READ_BYTES_MAX = 512;
const JOINED = { isJoined: true, isAlone: false } as const;
const MALFORMED = errorResult("PROTOCOL", "a call with scripts does not parse");

/** The scripts and functions of this node. */
interface Known {
  readonly cache: ScriptStore;
  readonly functions: Functions;
}

/** The jobs of a call, which answer it when all have finished. If there are none, the call has been answered. */
export function forwardedJobs(call: ScriptCall, host: ScriptHost, { cache, functions }: Known): readonly Job[] {
  const sent = decodeWhole(SCRIPT_CALL, call.body);
  const isValid = sent?.jobs.every(
    ({ script, user }) => (script === null || script < sent.scripts.length) && user < sent.users.length,
  );
  if (sent === null || !isValid || sent.jobs.length === 0) return refused(call, MALFORMED);
  if (sent.scriptSettings !== scriptSettingsOf(host)) return refused(call, NIL);
  const ref = host.coordinator.buckets.ref(sent.bucket);
  const mayRun = (): boolean => call.isCurrent() && ref.shard === call.shard;
  const callers = sent.users.map(
    (user) => new ForwardedCaller(mayRun, principalOf(user), REPLY_BYTES_MAX / sent.jobs.length),
  );
  const scripts = sent.scripts.map(({ sha, source }, place) => {
    if (sha.includes(":")) return functions.withSha(sha);
    const user = callers[sent.jobs.find(({ script }) => script === place)?.user ?? 0]!.login.principal.name;
    const script = source === null ? cache.find(sha) : cache.add(source, user);
    return typeof script === "string" ? null : script;
  });
  if (scripts.includes(null)) return refused(call, NIL);
  const { bucket } = sent;
  const replies = new CallReplies(call, callers, host);
  const byteCount = call.body.length / sent.jobs.length;
  for (const [place, one] of sent.jobs.entries()) {
    const finish = (result: Result): void => replies.finished(place, result);
    const { user, isReadOnly } = one;
    const { noteOf } = replies;
    const steps = one.script === null ? one.operations : [invocationOf(one, scripts[one.script]!, bucket)];
    const job = { caller: callers[user]!, bucket, steps, conditions: [], noteOf, byteCount, finish };
    replies.add(one.script === null ? Object.assign(job, { ...JOINED, isPlain: one.isPlain, isReadOnly }) : job);
  }
  return replies.jobs;
}

/** Whether this result of a joined read should stay out of the log. */
export function isLongRead(job: Job, result: Result): boolean {
  return isJoined(job) && job.isReadOnly && resultBytes(result) > NOTED_READ_BYTES_MAX;
}

function invocationOf(sent: Extract<SentJob, { script: number }>, script: Script, bucket: string): Invocation {
  const { keys, args, isReadOnly, isResp3 } = sent;
  const isCall = isFunction(script);
  return { kind: "script", sha: script.sha, isCall, script, bucket, keys, args, isReadOnly, version: isResp3 ? 3 : 2 };
}

/** Collects the replies of a call's jobs for its notes and its answer. */
class CallReplies {
  readonly jobs: Job[] = [];
  readonly noteOf: NoteOf | undefined;
  readonly #call: ScriptCall;
  readonly #callers: readonly ForwardedCaller[];
  readonly #timer: Timer;
  readonly #replies: Result[] = [];
  /** The unfinished jobs whose commit may be under way. */
  readonly #noted = new Set<Job>();
  /** The jobs whose replies a committed note has. */
  readonly #logged = new Set<Job>();
  /** Infinite once the call is answered. */
  #openCount = 0;
  #byteCount = 0;

  constructor(call: ScriptCall, callers: readonly ForwardedCaller[], host: ScriptHost) {
    const { receipt = null } = call;
    this.#call = call;
    this.#callers = callers;
    this.noteOf = receipt === null ? undefined : (batch, counts) => this.#note(receipt, batch, counts);
    this.#timer = host.clock.after(WAIT_SHARE_MAX * host.coordinator.partOf(ScriptRoutes).requestTimeoutMs, () => {
      for (const forwarded of callers) forwarded.postpone();
      // Their batch may wait for memory for a long time, and will commit nothing for them any more.
      if (receipt !== null && this.#noted.size === 0) this.#answer();
    });
  }

  add(job: Job): void {
    this.jobs.push(job);
    this.#replies.push(NIL);
    this.#openCount += 1;
  }

  finished(place: number, result: Result): void {
    const job = this.jobs[place]!;
    this.#replies[place] = replyIn(job, isJoined(job) ? ownedResult(result) : result);
    this.#noted.delete(job);
    this.#byteCount += resultBytes(result);
    if (this.#byteCount > REPLY_BYTES_MAX) for (const forwarded of this.#callers) forwarded.postpone();
    if (--this.#openCount === 0) this.#answer();
  }

  /** A batch that writes nothing has no note, so the next note has its replies too. A long read is not repeated. */
  #note(receipt: Receipt, batch: ReadonlyMap<Job, Result>, neededCounts?: ReadonlyMap<Job, number>): BatchNote {
    const results = this.jobs.map((job, place) => {
      const result = batch.get(job);
      if (result !== undefined) this.#noted.add(job);
      const reply = result === undefined ? this.#replies[place]! : replyIn(job, result);
      return this.#logged.has(job) && isLongRead(job, reply) ? NIL : reply;
    });
    const committed = (): void => {
      for (const [place, job] of this.jobs.entries()) if (results[place] !== NIL) this.#logged.add(job);
    };
    const replies: Result = { kind: "results", results };
    const isOfSeries = neededCounts !== undefined;
    const answer = isOfSeries
      ? encodeWhole(SERIES_NOTE, { neededCounts: this.jobs.map((job) => neededCounts.get(job) ?? 0), answer: replies })
      : encodeWhole(RESULT, replies);
    return { receipt, answer, isAwaited: this.#call.isCurrent, isOfSeries, committed };
  }

  #answer(): void {
    const call = this.#call;
    this.#openCount = Number.POSITIVE_INFINITY;
    this.#timer.cancel();
    // The next leader may know more, from the notes.
    const unknown = this.#replies.find((one) => one.kind === "error" && one.code === "UNKNOWN_OUTCOME");
    if (unknown !== undefined && this.noteOf !== undefined && !call.isCurrent()) return call.answer(unknown);
    const charges = this.#callers.map(({ micros }) => integerResult(Math.round(micros)));
    const isPostponed = this.#callers.some((caller) => caller.isPostponed);
    call.answer({ kind: "results", results: this.#replies.concat(charges, isPostponed ? [OK] : []) });
  }
}

/** A forwarded script has one step. Nil: the job was not executed. */
function replyIn(job: Job, result: Result): Result {
  return result === ABANDONED ? NIL : result.kind === "results" && !isJoined(job) ? result.results[0]! : result;
}

function refused(call: ScriptCall, answer: Result): readonly Job[] {
  call.answer(answer);
  return [];
}

function principalOf(user: SentScripts["users"][number]): Principal {
  if (user === null) return ANYBODY;
  const { name, grants, limits } = user;
  return new Principal(name, true, grants, limits === null ? null : new Principal(name, true, limits, null));
}

/** The caller of all jobs of one client in a call. */
class ForwardedCaller implements Caller, Forwarded {
  readonly forwarded = this;
  readonly share = this;
  readonly login: Caller["login"];
  readonly replyBytesMax: number;
  micros = 0;
  isPostponed = false;
  readonly #mayRun: () => boolean;
  #isDismissed = false;

  constructor(mayRun: () => boolean, principal: Principal, replyBytesMax: number) {
    this.#mayRun = mayRun;
    this.replyBytesMax = replyBytesMax;
    // The client's node records a refusal, with the client's address.
    this.login = { principal, refused: () => this.dismiss() };
  }

  get isGone(): boolean {
    return this.#isDismissed || !this.#mayRun();
  }

  dismiss(): void {
    this.#isDismissed = true;
  }

  postpone(): void {
    this.isPostponed ||= !this.#isDismissed;
    this.dismiss();
  }

  worked(micros: number): void {
    this.micros += micros;
  }
}

/**
 * The leader's side of remote-queue.ts. The *forwarded scripts* of a follower join the queue of their bucket.
 * When a forwarded script needs its own node, or would hold up the queue, all unfinished jobs of its user in that call
 * are returned without any effect.
 *
 * Each commit of forwarded scripts is logged with a note that has the answer to their call so far. If this node is
 * lost, the notes are the answer, and the jobs that they lack have had no effect. Main thread only.
 */
import { type ScriptCall, ScriptRoutes } from "../node.ts";
import { decodeWhole, encodeWhole } from "../../../core/bytes/message-fields.ts";
import { errorResult, integerResult, NIL, OK, type Result } from "../../../record/result.ts";
import { RESULT } from "../../../record/result-format.ts";
import { ANYBODY, Principal } from "../../../server/access/principal.ts";
import type { Caller, Invocation, Job, NoteOf, ScriptStore } from "../../../server/command-api/scripting.ts";
import { ABANDONED, type QueueOwner } from "./script-queue.ts";
import { scriptSettingsOf } from "./remote-queue.ts";
import type { ScriptHost } from "./scheduler.ts";
import { SCRIPT_CALL, type SentScripts } from "./script-call-format.ts";

/** The replies of one call together. */
const REPLY_BYTES_MAX = 8 * 1024 * 1024;
/** Jobs that have waited for this share of `requestTimeoutMs` are returned, before the follower gives up. */
const WAIT_SHARE_MAX = 0.2;
const MALFORMED = errorResult("PROTOCOL", "a call with scripts does not parse");

/** The jobs of a call, which answer it when all have finished. If there are none, the call has been answered. */
export function forwardedJobs(
  call: ScriptCall,
  host: ScriptHost,
  cache: ScriptStore,
  queues: QueueOwner,
): readonly Job[] {
  const sent = decodeWhole(SCRIPT_CALL, call.body);
  const isValid = sent?.jobs.every(({ script, user }) => script < sent.scripts.length && user < sent.users.length);
  if (sent === null || !isValid || sent.jobs.length === 0) return refused(call, MALFORMED);
  if (sent.scriptSettings !== scriptSettingsOf(host)) return refused(call, NIL);
  const ref = host.coordinator.buckets.ref(sent.bucket);
  const mayRun = (): boolean => call.isCurrent() && ref.shard === call.shard;
  const callers = sent.users.map(
    (user) => new ForwardedCaller(mayRun, principalOf(user), REPLY_BYTES_MAX / sent.jobs.length),
  );
  const scripts = sent.scripts.map(({ sha, source }, place) => {
    const user = callers[sent.jobs.find(({ script }) => script === place)?.user ?? 0]!.login.principal.name;
    const script = source === null ? cache.find(sha) : cache.add(source, user);
    return typeof script === "string" ? null : script;
  });
  if (scripts.includes(null)) return refused(call, NIL);
  const { bucket } = sent;
  const results = new Array<Result>(sent.jobs.length).fill(NIL);
  /** Infinite once the call is answered. */
  let openCount = results.length;
  const { receipt = null, isCurrent } = call;
  /** The unfinished jobs whose commit may be under way. */
  const noted = new Set<Job>();
  const timer = host.clock.after(WAIT_SHARE_MAX * host.coordinator.partOf(ScriptRoutes).requestTimeoutMs, () => {
    for (const forwarded of callers) forwarded.dismiss();
    // Their batch may wait for memory for a long time, and will commit nothing for them any more.
    if (receipt !== null && noted.size === 0) answer();
  });
  const answer = (): void => {
    openCount = Number.POSITIVE_INFINITY;
    timer.cancel();
    // The next leader may know more, from the notes.
    const unknown = results.find((one) => one.kind === "error" && one.code === "UNKNOWN_OUTCOME");
    if (unknown !== undefined && receipt !== null && !isCurrent()) return call.answer(unknown);
    const charges = callers.map(({ micros }) => integerResult(Math.round(micros)));
    call.answer({ kind: "results", results: results.concat(charges, queues.isSharing(bucket) ? [OK] : []) });
  };
  const noteOf: NoteOf | undefined =
    receipt === null
      ? undefined
      : (batch) => {
          for (const job of jobs) if (batch.has(job)) noted.add(job);
          const soFar = jobs.map((job, place) => replyIn(batch.get(job) ?? results[place]!));
          return { receipt, answer: encodeWhole(RESULT, { kind: "results", results: soFar }), isAwaited: isCurrent };
        };
  const jobs = sent.jobs.map(({ script: number, user, isReadOnly, isResp3, keys, args }, place): Job => {
    const script = scripts[number]!;
    const version = isResp3 ? 3 : 2;
    const step: Invocation = { kind: "script", sha: script.sha, script, bucket, keys, args, isReadOnly, version };
    const finish = (result: Result): void => {
      results[place] = replyIn(result);
      noted.delete(jobs[place]!);
      if (--openCount === 0) answer();
    };
    const byteCount = call.body.length / results.length;
    return { caller: callers[user]!, bucket, steps: [step], conditions: [], noteOf, byteCount, finish };
  });
  return jobs;
}

/** A forwarded script has one step. Nil: it was not executed. */
function replyIn(result: Result): Result {
  return result === ABANDONED ? NIL : result.kind === "results" ? result.results[0]! : result;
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

/** The caller of all jobs of one user in a call. */
class ForwardedCaller implements Caller {
  readonly forwarded = this;
  readonly share = this;
  readonly login: Caller["login"];
  readonly replyBytesMax: number;
  micros = 0;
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

  worked(micros: number): void {
    this.micros += micros;
  }
}

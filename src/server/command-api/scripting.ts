/**
 * Scripts as commands and connections see them; modules/scripts/ runs them. Strings of bytes have one character for
 * each. Main thread only.
 */
import type { Result } from "../../record/result.ts";
import type { Note } from "../../record/receipt-format.ts";
import type { Condition, TransactionOperation } from "../../record/transaction-format.ts";
import type { RespVersion } from "../../wire/resp-writer.ts";
import type { Principal } from "../access/principal.ts";
import type { NodeQuestions } from "../../cluster/peers/node-questions.ts";
import { assert } from "../../core/assert.ts";

/** A script or a function of a library. Only modules/scripts/ makes one. */
export interface Script {
  readonly sha: string;
  readonly source: string;
  /** The flags in the script's first line; null if it has no such line. */
  readonly flags: readonly string[] | null;
}

/** One EVAL or FCALL. */
export interface Invocation {
  readonly kind: "script";
  /** For FCALL, the name of the function. */
  readonly sha: string;
  readonly isCall?: boolean;
  /** Null: this node does not have it. */
  script: Script | null;
  readonly bucket: string;
  readonly keys: readonly string[];
  readonly args: readonly string[];
  readonly isReadOnly: boolean;
  readonly version: RespVersion;
  /** In MULTI, the effects of the earlier commands after the commit. The script's own messages follow them. */
  readonly earlierEffects?: readonly (() => void)[];
}

export interface Caller {
  readonly isGone: boolean;
  readonly login: {
    readonly principal: Principal;
    refused(command: string, bucket: string, outcome: string): unknown;
  };
  readonly share: { worked(micros: number): void };
  /**
   * Set if the client is connected to another node. A dismissed forwarded script is gone, and that node runs its jobs.
   */
  readonly forwarded?: Forwarded;
}

export interface Forwarded {
  readonly isGone: boolean;
  readonly replyBytesMax: number;
  dismiss(): void;
  /** Dismisses it for a reason that is not its own, so its node sends the jobs again. */
  postpone(): void;
}

export type Step = Invocation | TransactionOperation;

export interface BatchNote extends Note {
  /** Called if the commit with this note has succeeded. */
  committed(): void;
}

/**
 * Returns the note for the commit of a batch, from the results that its jobs will get. If the commit is a series, a
 * job's result holds only if its `neededCount` of transactions is applied.
 */
export type NoteOf = (results: ReadonlyMap<Job, Result>, neededCounts?: ReadonlyMap<Job, number>) => BatchNote;

/** The most operations of a joined command that shares a commit. */
export const JOINED_STEPS_MAX = 256;

/** Steps that take effect together: one script, a MULTI that has scripts, or a joined command. */
export interface Job {
  readonly isJoined?: true;
  readonly caller: Caller;
  readonly bucket: string;
  readonly steps: readonly Step[];
  /** The conditions of WATCH. */
  readonly conditions: readonly Condition[];
  /** Set if the job's reply must be logged with its commit. It is the same for all jobs of a call from another node. */
  readonly noteOf?: NoteOf | undefined;
  /** The size of the job's arguments. */
  readonly byteCount: number;
  /**
   * Gets an error, or `results` with one result for each step. The result of a script is `bytes`, its encoded reply.
   */
  finish(result: Result): void;
}

/** A command or a MULTI without scripts, which keeps its place among the scripts of its caller. */
export interface JoinedJob extends Job {
  readonly isJoined: true;
  readonly steps: readonly TransactionOperation[];
  readonly isReadOnly: boolean;
  /** Whether it is no transaction, so that its refusal is the result of its only step. */
  readonly isPlain: boolean;
  /** Whether it must run directly. */
  readonly isAlone: boolean;
  /** Executes and answers it outside of a batch. `finish` then ignores its result. A forwarded job lacks this. */
  runDirectly?(done: () => void): void;
}

export function isJoined(job: Job): job is JoinedJob {
  return job.isJoined === true;
}

export interface ScriptStore {
  readonly count: number;
  readonly byteCount: number;
  /** Compiles a script and keeps it on this node for a user, by default `default`, or returns an error reply. */
  add(source: string, user?: string): Script | string;
  find(sha: string): Script | null;
  /** These three involve all nodes that can be reached. */
  share(script: Script, user: string, done: () => void): void;
  exist(shas: readonly string[], done: (found: readonly boolean[]) => void): void;
  /** Removes the scripts of this user, or of all users. */
  flush(user: string | null, done: () => void): void;
}

export interface Scripting {
  /** The next value of TIME outside scripts, above those that scripts have got. Null without the module. */
  nextTime(): number | null;
  readonly cache: ScriptStore;
  /** Connects it to the other nodes. */
  attach(questions: NodeQuestions): void;
  /** The jobs of one caller take effect in their order. */
  submit(job: Job): void;
  /** The caller must submit no more until one of its jobs has finished. */
  isBusyWith(caller: Caller): boolean;
  heldBytesOf(caller: Caller): number;
  /** Ends the slow scripts of this user, or of all users, on all nodes. */
  kill(user: string | null, done: (count: number) => void): void;
}

/** For a port without the module. It compiles no script, so it never gets a job. */
export const NO_SCRIPTING: Scripting = {
  cache: {
    count: 0,
    byteCount: 0,
    add: () => "ERR this node was built without scripts",
    find: () => null,
    share: (_script, _user, done) => done(),
    exist: (shas, done) => done(shas.map(() => false)),
    flush: (_user, done) => done(),
  },
  nextTime: () => null,
  attach: () => undefined,
  submit: () => assert(false, "a job has a script"),
  isBusyWith: () => false,
  heldBytesOf: () => 0,
  kill: (_user, done) => done(0),
};

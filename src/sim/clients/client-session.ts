/**
 * The session of a simulated client (record/system/session-format.ts), and its unanswered commands. A command is
 * identical in every attempt, so that a shard recognizes it. It is sent again, often through another node, until an
 * answer tells its outcome or the end of its session. All answers to its attempts, including late ones, must tell the
 * same outcome. A session is sometimes closed while commands are open. As the protocol demands, the client gives a
 * command up when the session's time to live has passed since its first attempt.
 */
import { NIL, type Result } from "../../record/result.ts";
import { SESSION_WINDOW } from "../../core/sessions.ts";
import { isDefinite, isError, onceOutcomeOf, type Outcome, requestOf, type WriteInput } from "./client-commands.ts";
import type { Call } from "../checks/history.ts";
import { describeResult } from "../checks/key-model.ts";
import type { Range, Scheduler } from "../world/scheduler.ts";
import { type Request, working } from "../requests.ts";

const SEND_AGAIN_MS: Range = { min: 0, max: 60 };
/** Chance that commands are sent again through another node. */
const OTHER_NODE_CHANCE = 0.5;
/** Chance that a session is closed when its client sends something. */
const CLOSE_CHANCE = 0.01;

/** Receives the outcome of a request. */
export interface Expectation {
  /** The answer. */
  answered(result: Result): void;
  /** The client has stopped waiting. */
  abandoned?(): void;
  /** An answer after that. */
  late?(result: Result): void;
}

/** The part of a client that a session uses. */
export interface SessionHost<Connection> {
  /** A connection to a running node; `anew`: to a newly chosen one. Null if the chosen node is down. */
  connect(anew: boolean): Connection | null;
  send(connection: Connection, expectation: Expectation, request: Request): void;
  /** Records what is known of a call. */
  note(call: Call, outcome: Outcome, result: Result): void;
  /** The call will be sent again. */
  sentAgain(call: Call): void;
  readonly violations: string[];
}

/** A command of the session. */
interface Command {
  readonly session: number;
  readonly sequence: number;
  readonly call: Call;
  readonly input: WriteInput;
  /** 0: none. */
  readonly expiryMs: number;
  readonly firstSentMs: number;
  attemptCount: number;
  /** The outcome in the first definite answer. */
  output: string | null;
}

export class ClientSession<Connection> {
  readonly #scheduler: Scheduler;
  readonly #ttlMs: number;
  readonly #host: SessionHost<Connection>;
  /** Null if no session is open. */
  #number: number | null = null;
  #isOpening = false;
  #lastSequence = 0;
  /** Unanswered sequences of this session, oldest first. */
  readonly #unanswered = new Set<number>();
  /** Commands that have to be sent again. */
  #retries: Command[] = [];
  #isDue = false;

  /** `ttlMs`: lifetime of its sessions after each use; 0: it opens none. */
  constructor(scheduler: Scheduler, ttlMs: number, host: SessionHost<Connection>) {
    this.#scheduler = scheduler;
    this.#ttlMs = ttlMs;
    this.#host = host;
  }

  /** Number of commands that have to be sent again. */
  get retryCount(): number {
    return this.#retries.length;
  }

  /** Opens a session if there is none; sometimes closes it. */
  visit(connection: Connection): void {
    if (this.#ttlMs === 0 || this.#isOpening) return;
    if (this.#number === null) this.#open(connection);
    else if (this.#scheduler.random.chance(CLOSE_CHANCE)) this.#close(connection, this.#number);
  }

  /**
   * Sends a write as a command of the session. False if no session is open, or if it has too many unanswered commands.
   */
  write(connection: Connection, call: Call, input: WriteInput, expiryMs: number): boolean {
    const session = this.#number;
    const sequence = this.#lastSequence + 1;
    const [oldest = sequence] = this.#unanswered;
    if (session === null || sequence >= oldest + SESSION_WINDOW) return false;
    this.#lastSequence = sequence;
    this.#unanswered.add(sequence);
    const firstSentMs = this.#scheduler.nowMs;
    this.#send(connection, { session, sequence, call, input, expiryMs, firstSentMs, attemptCount: 0, output: null });
    return true;
  }

  #open(connection: Connection): void {
    this.#isOpening = true;
    const answered = (result: Result): void => {
      this.#isOpening = false;
      if (result.kind !== "integer") return;
      this.#number = Number(result.value);
      this.#lastSequence = 0;
      this.#unanswered.clear();
    };
    const abandoned = (): void => {
      this.#isOpening = false;
    };
    const open: Request = working((node) => node.clients.openSession("", this.#ttlMs));
    this.#host.send(connection, { answered, abandoned }, open);
  }

  #close(connection: Connection, number: number): void {
    this.#number = null;
    const close: Request = working((node) => node.clients.closeSession(number));
    this.#host.send(connection, { answered: () => undefined }, close);
  }

  /** Sends one attempt. */
  #send(connection: Connection, command: Command): void {
    const { session, sequence, call, input, expiryMs } = command;
    command.attemptCount += 1;
    const isFirst = command.attemptCount === 1;
    const answered = (result: Result): void => {
      this.#hear(command, result);
      const outcome = onceOutcomeOf(result, isFirst);
      if (outcome === "unknown") return this.#sendAgain(command);
      if (session === this.#number) this.#unanswered.delete(sequence);
      if (session === this.#number && isError(result, "SESSION_GONE")) this.#number = null;
      this.#host.note(call, outcome, result);
    };
    const abandoned = (): void => this.#sendAgain(command);
    const late = (result: Result): void => this.#hear(command, result);
    const options = { once: { session, sequence }, isVersioned: false };
    this.#host.send(connection, { answered, abandoned, late }, requestOf(call, input, expiryMs, options));
  }

  #hear(command: Command, result: Result): void {
    if (!isDefinite(result)) return;
    const output = describeResult(result);
    command.output ??= output;
    if (command.output === output) return;
    const which = `command ${command.sequence} of session ${command.session} on ${command.call.key}`;
    this.#host.violations.push(`${which} came to ${command.output}, and to ${output}`);
  }

  #sendAgain(command: Command): void {
    this.#host.sentAgain(command.call);
    this.#retries.push(command);
    this.#sendAgainLater();
  }

  #sendAgainLater(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#scheduler.schedule(this.#scheduler.duration(SEND_AGAIN_MS), null, () => {
      this.#isDue = false;
      const connection = this.#host.connect(this.#scheduler.random.chance(OTHER_NODE_CHANCE));
      if (connection === null) return this.#sendAgainLater();
      const commands = this.#retries.sort((a, b) => a.call.calledAt - b.call.calledAt);
      this.#retries = [];
      for (const command of commands) {
        if (this.#scheduler.nowMs - command.firstSentMs <= this.#ttlMs) this.#send(connection, command);
        else this.#giveUp(command);
      }
    });
  }

  /** The command's number is never confirmed, so the session cannot be used further. */
  #giveUp({ session, call }: Command): void {
    if (session === this.#number) this.#number = null;
    this.#host.note(call, "unknown", NIL);
  }
}

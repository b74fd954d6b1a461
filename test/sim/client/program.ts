/** A simulated process of an application: the real client, its connections, and the judge of its calls. */
import { ChannelDatabase } from "../../../src/client/channel-database.ts";
import type { CallOptions, Database } from "../../../src/client/database.ts";
import { EnvelopeError, type ErrorCode } from "../../../src/client/errors.ts";
import { type ConnectOptions, type Settings, settingsOf } from "../../../src/client/settings.ts";
import { OWN_SERVERS } from "../../../src/client/target.ts";
import { openSocketChannel } from "../../../src/client/transport/open-socket.ts";
import { RetryingCaller } from "../../../src/client/transport/retrying-caller.ts";
import { SimProcess } from "../../../src/sim/world/scheduler.ts";
import { Link, type LinkOwner } from "./link.ts";
import { clientAddressOf, NODE_NAMES, type Run, sleep } from "./run.ts";

const DEFAULTS = { timeoutMs: 2_500, connectTimeoutMs: 800, silenceMs: 800 };
const SHORT_TIMEOUTS_MS = [4, 30, 200, 800];
/** A commit waits this much longer than its timeout to learn its outcome. */
const LATE_MS_MAX = 1_000;
/** Timers and deadlines are rounded to milliseconds. */
export const GRAIN_MS = 5;
const CONNECT_PAUSE_MS = 50;
const OF_FAULTS: readonly ErrorCode[] = [
  ...(["UNAVAILABLE", "NO_QUORUM", "OVERLOADED", "UNKNOWN_OUTCOME"] as const),
  ...(["SESSION_GONE", "DEADLINE_EXCEEDED", "CANCELLED"] as const),
];

/** `refused`: the error says that the call was not executed. */
export type Fate = "done" | "refused" | "unknown";

export interface Outcome<T = unknown> {
  /** It is `unknown` while the call is open. */
  fate: Fate;
  value?: T;
  error?: Error;
  readonly label: string;
  readonly startMs: number;
  endMs: number;
}

export interface CallRules {
  /** Whether an error is a proper result of this call. */
  readonly isResult?: (error: Error) => boolean;
  /** Whether it has no session, so that a lost connection leaves its outcome unknown. */
  readonly isSentOnce?: boolean;
  /** How long it may wait besides its requests, each of which has the whole timeout. */
  readonly waitMs?: number;
  /** They replace the random timeout or signal. */
  readonly options?: CallOptions;
}

/** Whether a call with this fate may have taken effect so often. */
export function permits(fate: Fate, effectCount: number): boolean {
  return fate === "unknown" ? effectCount <= 1 : effectCount === Number(fate === "done");
}

export function described({ label, fate, error }: Outcome): string {
  return `${label} (${fate}${error === undefined ? "" : `: ${error.message}`})`;
}

export class Program implements LinkOwner {
  readonly name: string;
  readonly process: SimProcess;
  readonly settings: Settings;
  readonly links = new Set<Link>();
  onRequest: LinkOwner["onRequest"] = () => undefined;
  /** It cannot connect to any node until then. */
  awayUntilMs = 0;
  /** It cannot connect to this node. */
  unreachableNode: string | null = null;
  /** Set by `connect`. */
  db!: Database;
  readonly #run: Run;

  constructor(run: Run, name: string, options: Partial<ConnectOptions> = {}) {
    this.#run = run;
    this.name = name;
    this.process = new SimProcess(name);
    this.settings = settingsOf({ nodes: NODE_NAMES.map(clientAddressOf), ...DEFAULTS, ...options });
  }

  /** Runs code in this process. */
  start<T>(work: () => T): T {
    return this.#run.runtime.process.run(this.process, work);
  }

  /** Tries until a node answers. */
  connect(): Promise<void> {
    return this.start(async () => {
      while (this.db === undefined) {
        try {
          const caller = await RetryingCaller.connect(this.settings, (to, events) => this.#open(to, events));
          this.db = new ChannelDatabase(caller);
        } catch (cause) {
          if (cause.code !== "UNAVAILABLE" || this.#run.isMildSince(this.#run.nowMs)) throw cause;
          await sleep(CONNECT_PAUSE_MS);
        }
      }
    });
  }

  async close(): Promise<void> {
    await this.start(() => this.db.close());
    // A connection that is being opened is closed when that has ended.
    if (this.links.size > 0) await sleep(this.settings.connectTimeoutMs + GRAIN_MS);
    const isLeft =
      this.links.size > 0 && !this.wasStoppedSince(this.#run.nowMs - this.settings.connectTimeoutMs - GRAIN_MS);
    this.#run.check(!isLeft, `${this.name} keeps a connection after close`);
  }

  kill(): void {
    this.process.end();
    for (const link of this.links) link.cut();
  }

  cutOff(ms: number): void {
    this.awayUntilMs = Math.max(this.awayUntilMs, this.#run.nowMs + ms);
    for (const link of this.links) link.cut();
  }

  /** Whether a pause or a kill excuses that its timers were late. */
  wasStoppedSince(ms: number): boolean {
    return !this.process.alive || this.process.pausedUntilMs >= ms;
  }

  /** Makes a call with a random timeout or signal, and checks its error and its duration. Never rejects. */
  async call<T>(
    kind: string,
    subject: string,
    send: (options: CallOptions) => PromiseLike<T>,
    rules: CallRules = {},
  ): Promise<Outcome<T>> {
    const run = this.#run;
    const options = rules.options ?? this.#drawOptions();
    const label = `${kind} ${subject} of ${this.name}`;
    const outcome: Outcome<T> = { fate: "unknown", label, startMs: run.nowMs, endMs: Infinity };
    const limitMs = this.#durationMsMax(options, rules);
    const watchdog = setTimeout(() => {
      run.check(this.wasStoppedSince(outcome.startMs), `${label} has not ended within ${limitMs} ms`);
    }, limitMs);
    run.note(`${label} begins, timeout ${options.timeoutMs ?? "default"}${options.signal ? ", signal" : ""}`);
    try {
      outcome.value = await send(options);
      outcome.fate = "done";
    } catch (error) {
      outcome.error = error;
      outcome.fate = error.retry === "unknown" ? "unknown" : "refused";
    }
    clearTimeout(watchdog);
    outcome.endMs = run.nowMs;
    run.note(described(outcome));
    run.count(`${kind}: ${outcome.fate}`);
    const problem = outcome.fate === "done" ? null : this.#problemOf(outcome, options, rules);
    if (problem !== null) run.fail(`${described(outcome)} ${problem}`);
    return outcome;
  }

  #drawOptions(): CallOptions {
    const { random } = this.#run;
    if (random.chance(0.6)) return {};
    if (random.chance(0.7)) return { timeoutMs: random.pick(SHORT_TIMEOUTS_MS) };
    const abortion = new AbortController();
    setTimeout(() => abortion.abort(), random.below(random.pick([10, 500])));
    return { signal: abortion.signal };
  }

  #durationMsMax({ timeoutMs = this.settings.timeoutMs }: CallOptions, { waitMs }: CallRules): number {
    // A pop counts, waits, counts again and pops.
    return (waitMs === undefined ? timeoutMs : waitMs + 3 * timeoutMs) + LATE_MS_MAX + GRAIN_MS;
  }

  #problemOf({ error, fate, startMs, endMs }: Outcome, options: CallOptions, rules: CallRules): string | null {
    if (rules.isResult?.(error) === true) return null;
    if (!(error instanceof EnvelopeError) || !OF_FAULTS.includes(error.code))
      return `has an error that no fault explains: ${error.code ?? error.stack}`;
    if (fate === "refused" && error.retry !== "safe") return "must be safe to repeat";
    if (options.signal?.aborted === true) return null;
    if (error.code === "CANCELLED") return "was not aborted";
    const { timeoutMs, exactlyOnce, sessionTtlMs } = this.settings;
    // The count of a pop travels like a write, but has no effect.
    const isLoss = error.code === "UNKNOWN_OUTCOME" || (error.code === "UNAVAILABLE" && rules.waitMs !== undefined);
    if (isLoss && (rules.isSentOnce === true || !exactlyOnce)) return null;
    if (this.#run.isMildSince(startMs) && (options.timeoutMs ?? timeoutMs) > LATE_MS_MAX / 2)
      return "has failed although only single connections broke";
    // On a stalled connection, a node counts all deadlines from the oldest unread bytes.
    if (error.message.startsWith("the deadline had passed")) return null;
    // That also shortens the deadline of a request that the node still begins.
    if (this.#run.stallsConnections && error.message.startsWith("the deadline has passed")) return null;
    // A write in doubt cannot be repeated after a move, because the new shard lacks its first result.
    if (error.code === "SESSION_GONE" && error.message.startsWith("the bucket has moved")) return null;
    // A session takes new writes for half of its lifetime, and they are not repeated after its end.
    const patienceMs = Math.min(options.timeoutMs ?? timeoutMs, sessionTtlMs / 2);
    return endMs - startMs < patienceMs - GRAIN_MS ? `was given up after ${Math.round(endMs - startMs)} ms` : null;
  }

  /** The client would dial any other address on the real network. */
  #open(address: string, events): ReturnType<typeof openSocketChannel> {
    if (!OWN_SERVERS.has(address)) throw new Error(`a simulated client dials ${address}`);
    return openSocketChannel(this.settings, address, events);
  }

  dial(node: string): Link["socket"] {
    const isReachable = this.#run.nowMs >= this.awayUntilMs && node !== this.unreachableNode;
    return new Link(this.#run, this, node, isReachable).socket;
  }
}

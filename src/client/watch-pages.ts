/**
 * The pages of a watch, over any number of connections. The node sends pages while it has credits, and gets more as
 * they are consumed. When a connection is lost, the watch resumes on another one with the token of the last page.
 */
import type { EnvelopeError } from "../core/errors.ts";
import type { ChangesReply } from "../wire/binary-reply-format.ts";
import type { WatchRequest } from "../wire/binary-request-format.ts";
import type { RetryingCaller } from "./transport/retrying-caller.ts";
import type { Channel } from "./transport/channel.ts";
import type { CallOptions } from "./database.ts";
import { ProtocolError } from "./errors.ts";
import type { CallDeadline } from "./transport/call-deadline.ts";
import { deadlineError, judge, type Outcome } from "./transport/retry-policy.ts";

/**
 * Pages in flight or waiting to be consumed. Beyond them the node keeps only the position of a slow reader, and reads
 * the stored changes later.
 */
const PAGES_AHEAD = 32;
const KEEP_ALIVE_MS = 3_600_000;

interface Stream {
  readonly channel: Channel;
  readonly id: number;
  readonly outcomes: Outcome[];
  consumedCount: number;
}

export class WatchPages {
  readonly #caller: RetryingCaller;
  readonly #request: Omit<WatchRequest, "credits">;
  readonly #options: CallOptions;
  readonly #ended = new AbortController();
  #since: string | null;
  #stream: Stream | null = null;
  #wake: () => void = () => undefined;

  constructor(caller: RetryingCaller, request: Omit<WatchRequest, "credits">, timeoutMs: number | undefined) {
    this.#caller = caller;
    this.#request = request;
    this.#options = { signal: this.#ended.signal, ...(timeoutMs === undefined ? {} : { timeoutMs }) };
    this.#since = request.since;
  }

  get isEnded(): boolean {
    return this.#ended.signal.aborted || this.#caller.isClosing;
  }

  /** The first page, within the timeout. The request is sent during this call if a connection is open. */
  async begin(): Promise<ChangesReply> {
    if (this.#caller.isClosing) throw this.#caller.closedError();
    const page = await this.#connect(null);
    if (page instanceof Error) throw page;
    return page;
  }

  /** Waits as long as it takes, also for a cluster that is down. Null after the end. */
  async next(): Promise<ChangesReply | null> {
    let avoided: Channel | null = null;
    while (!this.isEnded) {
      const stream = this.#stream;
      if (stream?.outcomes.length === 0) {
        await this.#arrival();
        continue;
      }
      const page = stream === null ? await this.#connect(avoided) : this.#take(stream);
      if (!(page instanceof Error)) return page;
      avoided = stream?.channel ?? null;
    }
    return null;
  }

  end(): void {
    this.#ended.abort();
    this.#drop();
    this.#wake();
  }

  /** The timer keeps the process alive, because an embedded database does not. */
  async #arrival(): Promise<void> {
    const timer = setInterval(() => undefined, KEEP_ALIVE_MS);
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    clearInterval(timer);
  }

  /** Returns the first page of a new stream, or the error of the timeout. Throws errors that a retry cannot change. */
  async #connect(firstAvoided: Channel | null): Promise<ChangesReply | EnvelopeError> {
    const { nodes } = this.#caller;
    const deadline = this.#caller.deadline(this.#options);
    let avoided = firstAvoided;
    let last: EnvelopeError | null = null;
    try {
      for (let attempt = 0; deadline.over === null && !this.isEnded; attempt++) {
        const channel = nodes.channelTo(null, avoided) ?? (await nodes.wait(deadline, false));
        if (channel === null || this.isEnded) break;
        if (channel instanceof Error) throw channel;
        const page = await this.#open(channel, deadline);
        if (page !== null && !(page instanceof Error)) return page;
        last = page ?? last;
        avoided = channel;
        await deadline.sleep(nodes.pauseMs(attempt));
      }
      this.#drop();
      return deadlineError(deadline, false, last);
    } finally {
      deadline.release();
    }
  }

  async #open(channel: Channel, deadline: CallDeadline): Promise<ChangesReply | EnvelopeError | null> {
    const outcomes: Outcome[] = [];
    const add = (outcome: Outcome): void => {
      outcomes.push(outcome);
      const wake = this.#wake;
      this.#wake = () => undefined;
      wake();
    };
    const request = { ...this.#request, since: this.#since, credits: PAGES_AHEAD };
    const id = channel.send(request, {
      replied: (reply) => add({ kind: "reply", reply }),
      lost: (reason, wasSent) => add({ kind: "lost", reason, wasSent }),
    });
    const stream = { channel, id, outcomes, consumedCount: 0 };
    this.#stream = stream;
    await deadline.until<true>((finish) => {
      this.#wake = () => finish(true);
    });
    return outcomes.length === 0 ? null : this.#take(stream);
  }

  /** The next page, or an error after which another stream may continue. */
  #take(stream: Stream): ChangesReply | EnvelopeError {
    const verdict = judge(stream.outcomes.shift()!, true);
    if (verdict.kind !== "done") {
      this.#stream = null;
      if (verdict.kind === "failed") throw verdict.error;
      return verdict.error;
    }
    const { reply } = verdict;
    if (reply.type !== "changes") throw new ProtocolError(`the node answers a watch with ${reply.type}`);
    this.#since = reply.token;
    stream.consumedCount += 1;
    if (stream.consumedCount % (PAGES_AHEAD / 2) === 0) stream.channel.grant(stream.id, PAGES_AHEAD / 2);
    return reply;
  }

  #drop(): void {
    this.#stream?.channel.drop(this.#stream.id);
    this.#stream = null;
  }
}

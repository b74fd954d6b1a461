/**
 * Asks a member to admit this node. It repeats the request while no member answers, or while the error is one that may
 * be retried, and gives up after a while. Any other refusal is final.
 *
 * The node's incarnation is on its disk before the first request, and members are admitted by name and incarnation. So
 * after a crash anywhere it asks again and gets the same answer. If another directory was admitted under its name
 * first, it never gets an id, and therefore never votes. Main thread only.
 */
import { text } from "../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import type { Timer } from "../../env/clock.ts";
import type { Environment } from "../../env/environment.ts";
import type { Connection, ConnectionHandler } from "../../env/network.ts";
import { type Frame, FrameReader, FrameType, nodeFrame } from "../../wire/peer-frame-format.ts";
import { decodeJoinAnswer, encodeJoin, type JoinRequest, type Membership } from "./join-format.ts";

const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 2_000;
/** The beginning of an error of RESP or HTTP. */
const CLIENT_REPLY = /^(-[A-Z]{3}|HTTP\/)/;

export interface JoinerOptions {
  /** The peer port of a member. */
  readonly seed: string;
  /** The longest time to wait for one answer. */
  readonly answerMs: number;
  /** Time after which it gives up. */
  readonly giveUpMs: number;
  /** It gives up at once when the node is asked to stop. */
  readonly stop?: AbortSignal | undefined;
}

export class Joiner {
  readonly #environment: Environment;
  readonly #request: JoinRequest;
  readonly #options: JoinerOptions;
  readonly #done: (outcome: Membership | EnvelopeError) => void;
  readonly #deadlineMs: number;
  #retryMs = RETRY_MS_MIN;
  #isDone = false;
  #lastReason = "";

  /** Sends the first request at once. `done` is called once, with the outcome. */
  constructor(
    environment: Environment,
    request: JoinRequest,
    options: JoinerOptions,
    done: (outcome: Membership | EnvelopeError) => void,
  ) {
    this.#environment = environment;
    this.#request = request;
    this.#options = options;
    this.#done = done;
    this.#deadlineMs = environment.clock.monotonicMs() + options.giveUpMs;
    const stopped = new EnvelopeError("SHUTTING_DOWN", "the node was stopped before it had joined; nothing is lost");
    options.stop?.addEventListener("abort", () => this.#conclude(stopped), { once: true });
    if (options.stop?.aborted === true) this.#conclude(stopped);
    this.#ask();
  }

  #ask(): void {
    if (this.#isDone) return;
    this.#environment.network.dial(
      this.#options.seed,
      (connection) => this.#opened(connection),
      (reason) => this.#failed(reason),
    );
  }

  #opened(connection: Connection): ConnectionHandler {
    const request = nodeFrame(FrameType.join, encodeJoin(this.#request));
    connection.write(request, 0, request.length);
    const reader = new FrameReader();
    let isOver = false;
    let deadlineTimer: Timer | null = null;
    const end = (conclude: () => void): void => {
      if (isOver) return;
      isOver = true;
      deadlineTimer?.cancel();
      connection.terminate();
      conclude();
    };
    deadlineTimer = this.#environment.clock.after(this.#options.answerMs, () =>
      end(() => this.#failed("it does not answer")),
    );
    return {
      onData: (bytes) => {
        const failure = caught(() => reader.push(bytes, (frame) => end(() => this.#answered(frame))));
        if (!(failure instanceof EnvelopeError)) return;
        const port = `${this.#options.seed} is a port for clients; join needs the peer address of a member`;
        const isForClients = CLIENT_REPLY.test(text(bytes.subarray(0, 5)));
        end(() => (isForClients ? this.#conclude(new EnvelopeError("CONFIG", port)) : this.#failed(failure.message)));
      },
      onDrain: () => undefined,
      onClose: () => end(() => this.#failed("it closed the connection, as it does if only one side has tlsPeer")),
    };
  }

  #answered(frame: Frame): void {
    if (frame.type === FrameType.refused) return this.#failed(text(frame.body));
    if (frame.type !== FrameType.joined) return this.#failed("it answers with something else");
    const answer = decodeJoinAnswer(frame.body);
    if (answer.kind === "joined") return this.#conclude(answer.membership);
    const error = new EnvelopeError(answer.code, answer.message);
    if (error.retry === "never") this.#conclude(error);
    else this.#failed(answer.message);
  }

  /** One attempt has failed; another one follows until the time is up. */
  #failed(reason: string): void {
    const { clock, log } = this.#environment;
    const { seed } = this.#options;
    if (this.#isDone) return;
    if (clock.monotonicMs() + this.#retryMs >= this.#deadlineMs) {
      const advice = "start the node again when a member is there; nothing is lost";
      return this.#conclude(new EnvelopeError("UNAVAILABLE", `could not join through ${seed}: ${reason}; ${advice}`));
    }
    if (reason !== this.#lastReason) log.warn("could not join yet; trying again", { seed, why: reason });
    this.#lastReason = reason;
    clock.after(this.#retryMs, () => this.#ask());
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX);
  }

  #conclude(outcome: Membership | EnvelopeError): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#done(outcome);
  }
}

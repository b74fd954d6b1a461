/**
 * A window of keys on their way to a server. They are sent in rounds, and a round begins when the one before has all
 * its answers. A round takes half of the window, so the caller can fill the other half meanwhile. Each key is answered
 * once, in the order in which it was added. A round takes at least one round trip, so on a long link the window grows.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { KeyWrite } from "../export/key-entry.ts";

const WINDOW_BYTES_MAX = 32 * 1024 * 1024;
const KEYS_USUAL = { min: 256, max: 8192 };
/**
 * The window doubles after a full round that took between `near` and `grows`, and halves after one below `near` or
 * above `shrinks`. The fastest round is no measure, because a failover can make the way much longer.
 */
const ROUND_MS = { near: 20, grows: 1_000, shrinks: 2_000 };

/** Returns one answer for each key, or throws and so ends all rounds. */
export type SendRound<Answer> = (round: readonly KeyWrite[]) => Promise<readonly Answer[]>;

interface Queued<Answer> {
  readonly write: KeyWrite;
  readonly answered: (answer: Answer) => void;
  /** The callbacks of `after` that wait for this key. */
  readonly followers: (() => void)[];
}

export class Rounds<Answer> {
  readonly #keys: typeof KEYS_USUAL;
  #windowMax: number;
  readonly #send: SendRound<Answer>;
  /** All keys without an answer. The running round is at the front. */
  readonly #window: Queued<Answer>[] = [];
  #windowBytes = 0;
  #followerCount = 0;
  /** Stays set after a failure, which every later wait then throws. */
  #running: Promise<void> | null = null;

  /** With `windowMax`, the window has that many keys and does not grow. */
  constructor(windowMax: number | undefined, send: SendRound<Answer>) {
    this.#keys = windowMax === undefined ? KEYS_USUAL : { min: windowMax, max: windowMax };
    this.#windowMax = this.#keys.min;
    this.#send = send;
  }

  get hasRoom(): boolean {
    return this.#window.length + this.#followerCount < this.#windowMax && this.#windowBytes < WINDOW_BYTES_MAX;
  }

  /** The caller checks `hasRoom` first. */
  push(write: KeyWrite, answered: (answer: Answer) => void): void {
    this.#window.push({ write, answered, followers: [] });
    this.#windowBytes += bytesOf(write);
    if (this.#running === null) this.#begin();
  }

  /** Calls `reached` when all keys that were added so far have their answers. Until then it takes room like a key. */
  after(reached: () => void): void {
    const last = this.#window.at(-1);
    if (last === undefined) return reached();
    last.followers.push(reached);
    this.#followerCount += 1;
  }

  async room(): Promise<void> {
    while (!this.hasRoom) await this.#running;
  }

  async drained(): Promise<void> {
    while (this.#running !== null) await this.#running;
  }

  #begin(): void {
    this.#running = this.#runRound();
    // The caller may be waiting for its own input. It gets the failure at its next wait.
    this.#running.catch(() => undefined);
  }

  async #runRound(): Promise<void> {
    // The caller adds all keys that it has at hand first.
    if (this.#window.length < this.#windowMax / 2) await new Promise(setImmediate);
    const round = this.#window.slice(0, Math.ceil(this.#windowMax / 2));
    const sentMs = performance.now();
    const answers = await this.#send(round.map(({ write }) => write));
    if (answers.length !== round.length) throw new EnvelopeError("PROTOCOL", "the server has not answered every key");
    this.#resize(performance.now() - sentMs, round.length);
    this.#window.splice(0, round.length);
    for (const [i, { write, answered, followers }] of round.entries()) {
      this.#windowBytes -= bytesOf(write);
      this.#followerCount -= followers.length;
      answered(answers[i]!);
      for (const reached of followers) reached();
    }
    if (this.#window.length > 0) this.#begin();
    else this.#running = null;
  }

  #resize(tookMs: number, keyCount: number): void {
    const { min, max } = this.#keys;
    if (tookMs < ROUND_MS.near || tookMs > ROUND_MS.shrinks) this.#windowMax = Math.max(min, this.#windowMax / 2);
    else if (tookMs < ROUND_MS.grows && 2 * keyCount >= this.#windowMax)
      this.#windowMax = Math.min(max, 2 * this.#windowMax);
  }
}

export function bytesOf({ key, value }: KeyWrite): number {
  return key.length + (value?.length ?? 0);
}

/**
 * The memory of request bodies, one at a time: those of a connection of HTTP/1.1, or that of a stream of HTTP/2. A body
 * waits for room while it arrives (port/arrivals.ts), and again before it is decoded (port/underway.ts). Main thread
 * only.
 */
import type { ConnectionPort } from "../connection/connection-port.ts";
import { type Arrival, type Sender, SHORT_BYTES } from "../port/arrivals.ts";
import { type Taker, UnderwayAccount } from "../port/underway.ts";

/** Where the bytes come from. */
export interface BodySource extends Pick<Sender, "holdInput" | "peek"> {
  /** Received bytes that no body has taken. */
  bufferedBytes(): number;
  /** Its state while no body is read. */
  idleState(): Sender["inputState"];
}

export class BodyRoom implements Sender, Taker {
  completedCount = 0;
  announcedBytes = 0;
  readonly #port: ConnectionPort;
  readonly #source: BodySource;
  readonly arrival: Arrival;
  readonly #underway: UnderwayAccount;
  /** The memory of the body that is arriving; null if none is. */
  #bodyBytes: number | null = null;
  #turn: (() => void) | null = null;

  constructor(port: ConnectionPort, source: BodySource) {
    this.#port = port;
    this.#source = source;
    this.arrival = port.intake.arrivals.open(this);
    this.#underway = new UnderwayAccount(port.intake.underway, () => true);
  }

  get arrivingBytes(): number {
    return this.#source.bufferedBytes() + (this.#bodyBytes ?? 0);
  }

  get inputState(): Sender["inputState"] {
    if (this.#turn !== null) return "delayed";
    return this.#bodyBytes === null ? this.#source.idleState() : "reading";
  }

  holdInput(isHeld: boolean): void {
    this.#source.holdInput(isHeld);
  }

  peek(bytesMax: number): number | null {
    return this.#source.peek(bytesMax);
  }

  update(receivedBytes = 0): void {
    this.#port.intake.arrivals.update(this.arrival, receivedBytes);
  }

  /** The body takes this much memory now. */
  arriving(bodyBytes: number, announcedBytes: number, receivedBytes: number): void {
    this.#bodyBytes = bodyBytes;
    this.announcedBytes = announcedBytes;
    this.update(receivedBytes);
  }

  /** Resolves when the request counts as under way with so many bytes, or has ended. */
  take(byteCount: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#turn = (): void => {
      this.charge(byteCount);
      this.#complete();
      resolve();
    };
    if (byteCount <= SHORT_BYTES || !this.#port.intake.underway.isFull) this.tryContinue();
    else {
      this.#port.intake.underway.wait(this);
      this.update();
    }
    return promise;
  }

  charge(byteCount: number): void {
    this.#underway.add(0, byteCount);
  }

  tryContinue(): void {
    const turn = this.#turn;
    this.#turn = null;
    turn?.();
  }

  /** The request has its answer, or its client has gone. */
  release(): void {
    this.#port.intake.underway.forget(this);
    this.tryContinue();
    this.#underway.close();
    this.#complete();
  }

  close(): void {
    this.#port.intake.arrivals.close(this.arrival);
    this.release();
  }

  #complete(): void {
    this.#bodyBytes = null;
    this.announcedBytes = 0;
    this.completedCount += 1;
    this.update();
  }
}

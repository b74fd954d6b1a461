/** Decides when the connections of a port may take in further requests. Main thread only. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";
import { Arrivals } from "./arrivals.ts";
import { type ClientPortSettings, type IntakeLimit, intakeRoom } from "./settings.ts";
import { TransactionRoom } from "./transaction-room.ts";
import { TurnShares } from "./turn-shares.ts";
import { type Taker, Underway } from "./underway.ts";

interface IntakeHost {
  readonly coordinator: Coordinator;
  readonly clock: Clock;
  readonly settings: ClientPortSettings;
}

export class PortIntake {
  readonly shares: TurnShares;
  readonly arrivals: Arrivals;
  readonly underway: Underway;
  readonly transactions: TransactionRoom;
  readonly #port: IntakeHost;
  readonly #stalled = new Set<Taker>();
  #reliefRegistered = false;
  #prefersQuiet = false;
  #limit: IntakeLimit = { bytesMax: Number.POSITIVE_INFINITY, share: 1 };

  constructor(port: IntakeHost, rateOf: (tenant: string) => number) {
    const { coordinator, clock, settings } = port;
    const isTurnAhead = (): boolean => coordinator.clients.isTurnAhead;
    this.#port = port;
    this.shares = new TurnShares(clock, settings.rateDelayMs, { isTurnAhead, rateOf });
    this.arrivals = new Arrivals(clock);
    this.underway = new Underway(clock);
    this.transactions = new TransactionRoom(clock);
    this.limit(this.#limit);
  }

  /** The share of their room that the governor leaves to requests and scripts. */
  get roomShare(): number {
    return this.#limit.share;
  }

  limit(limit: IntakeLimit): void {
    this.#limit = limit;
    const { arrivingBytes, underwayBytes } = intakeRoom(this.#port.settings, limit);
    this.arrivals.resize(arrivingBytes, limit.share);
    this.underway.resize(underwayBytes, limit.share);
    this.transactions.resize(underwayBytes, limit.share);
  }

  settingsChanged(): void {
    this.limit(this.#limit);
    this.shares.delayMsMax = this.#port.settings.rateDelayMs;
    this.shares.ratesChanged();
  }

  /** Resumes the connection when the node is not congested any more. */
  waitForRelief(connection: Taker): void {
    this.#stalled.add(connection);
    if (this.#reliefRegistered) return;
    this.#reliefRegistered = true;
    this.#port.coordinator.clients.onRelief(() => {
      this.#reliefRegistered = false;
      // Quiet connections go first, but only every other time, so that they cannot keep the others out.
      this.#prefersQuiet = !this.#prefersQuiet;
      const all = [...this.#stalled];
      for (const stalled of this.#prefersQuiet ? [...all.filter(({ isQuiet }) => isQuiet), ...all] : all) {
        // One of them may congest the node again; the others keep their places.
        if (this.#port.coordinator.clients.congested) break;
        if (this.#stalled.delete(stalled)) stalled.tryContinue();
      }
      const [first] = this.#stalled;
      if (first !== undefined) this.waitForRelief(first);
    });
  }

  forget(connection: Taker): void {
    this.#stalled.delete(connection);
  }
}

/**
 * The costs of one connection, charged to its tenant (turn-shares.ts). They are approximate microseconds, as measured
 * on one machine; only their proportions matter. Main thread only.
 */
import type { Pace, Tenant, TurnShares, TurnTaker } from "./turn-shares.ts";

/** A chunk from the socket, or a write to it. */
const RECEIVE_COST = 3;
const SEND_COST = 5;
const COMMAND_COST = 1;
const ARGUMENT_COST = 0.25;
/** Bytes that are parsed, found or copied in a microsecond. */
const BYTES_PER_COST = 2048;
/** Bytes that are sent at once while others are active. */
const SEND_SHARED_BYTES_MAX = 64 * 1024;
/**
 * A single tenant may spend this many allowances in a turn before its long sends wait. Replies stay below that, because
 * their requests wait first. A message to thousands of receivers does not, and would delay the node's heartbeats.
 */
const SEND_ALONE_ALLOWANCES = 3;

export class ConnectionShare implements Pace {
  readonly shares: TurnShares;
  tenant: Tenant;
  readonly #taker: TurnTaker;
  #hasEnded = false;

  constructor(shares: TurnShares, taker: TurnTaker, name: string) {
    this.shares = shares;
    this.tenant = shares.enter(name);
    this.#taker = taker;
  }

  /** Sets the tenant. No effect after the connection has ended. */
  become(name: string): void {
    if (name === this.tenant.name || this.#hasEnded) return;
    this.shares.leave(this.tenant, this.#taker);
    this.tenant = this.shares.enter(name);
  }

  /** The connection has ended, or another object has replaced it. */
  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.shares.leave(this.tenant, this.#taker);
  }

  received(): void {
    this.shares.charge(this.tenant, RECEIVE_COST);
  }

  /** Counts a command; false if it exceeds the rate and must be refused. */
  command(argumentCount: number, byteCount: number): boolean {
    this.shares.charge(this.tenant, COMMAND_COST + argumentCount * ARGUMENT_COST + byteCount / BYTES_PER_COST);
    return this.tenant.intervalMs === 0 || this.shares.counts(this.tenant);
  }

  /** Charges a read in advance, by the size of earlier ones. */
  willRead(): void {
    const { readBytes } = this.tenant;
    if (readBytes >= BYTES_PER_COST) this.shares.charge(this.tenant, readBytes / BYTES_PER_COST);
  }

  /** Updates the expected size of a value after a read. */
  hasRead(byteCount: number): void {
    const { tenant } = this;
    if (byteCount >= tenant.readBytes) tenant.readBytes = byteCount;
    else tenant.readBytes -= (tenant.readBytes - byteCount) >> 3;
  }

  /** One of several values of a command has been read. */
  found(byteCount: number): void {
    if (byteCount >= BYTES_PER_COST) this.shares.charge(this.tenant, byteCount / BYTES_PER_COST);
  }

  /** Charges a command with much work of its own. */
  worked(cost: number): void {
    this.shares.charge(this.tenant, cost);
  }

  /** Does work whose cost is not known in advance, and charges its processor time. */
  measured<T>(work: () => T): T {
    const { timer } = this.shares;
    timer.start();
    const result = work();
    this.worked(1000 * timer.workedMs());
    return result;
  }

  sent(byteCount: number): void {
    this.shares.charge(this.tenant, SEND_COST + byteCount / BYTES_PER_COST);
  }

  /** How many of these bytes may be sent now; 0 if they must wait for a share. */
  sendableBytes(byteCount: number): number {
    if (byteCount <= SEND_SHARED_BYTES_MAX) return byteCount;
    const { shares, tenant } = this;
    if (shares.isContended) return shares.hasShare(tenant) ? SEND_SHARED_BYTES_MAX : 0;
    return tenant.spent < SEND_ALONE_ALLOWANCES * shares.allowance ? byteCount : 0;
  }

  wait(): void {
    this.shares.wait(this.tenant, this.#taker);
  }
}

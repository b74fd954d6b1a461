/**
 * Slows down guessing of passwords without locking out users. Only failed logins count, in three budgets:
 *
 *   name and address   mistakes of one program or person
 *   name               guesses at one name from all addresses
 *   address            guesses at many names from one address
 *
 * The last two do not apply to a name at an address from which it has logged in before. So neither a program with an
 * old password nor an attacker elsewhere locks out others. A login beyond a budget is refused without checking the
 * password. The addresses of one IPv6 network (/64) count as one, because one machine can use them all. Main thread
 * only.
 */
import { RecentMap } from "./recent-map.ts";

const KNOWN_MAX = 4_096;
const UNLOCKED_MS = 900_000;
const NETWORK_GROUPS = 4;
const ADDRESS_GROUPS = 8;

export class LoginThrottle {
  readonly #pairs = new AttemptBudget(10, 30_000);
  readonly #names = new AttemptBudget(20, 30_000);
  readonly #networks = new AttemptBudget(30, 5_000);
  /** Names at addresses from which they have logged in. */
  readonly #known = new RecentMap<true>(KNOWN_MAX);
  /** The time until which each name is unlocked. */
  readonly #unlocked = new RecentMap<number>(KNOWN_MAX);

  /** Milliseconds that a login has to wait; 0: its password may be checked. */
  waitMs(name: string, host: string, nowMs: number): number {
    const network = networkOf(host);
    const pair = pairOf(name, network);
    const pairMs = this.#pairs.waitMs(pair, nowMs);
    if (this.#known.touch(pair)) return pairMs;
    const isUnlocked = nowMs < (this.#unlocked.get(name) ?? nowMs);
    const networkMs = isUnlocked ? 0 : this.#networks.waitMs(network, nowMs);
    return Math.max(pairMs, networkMs, this.#names.waitMs(name, nowMs));
  }

  /** `isNewGuess`: this password has not been tried at this name before, from any address. */
  failed(name: string, host: string, isNewGuess: boolean, nowMs: number): void {
    const network = networkOf(host);
    const pair = pairOf(name, network);
    this.#pairs.spend(pair, nowMs);
    if (this.#known.touch(pair)) return;
    if (isNewGuess) this.#names.spend(name, nowMs);
    this.#networks.spend(network, nowMs);
  }

  succeeded(name: string, host: string): void {
    this.#known.set(pairOf(name, networkOf(host)), true);
  }

  /** Forgets the failures of a name. For a while, failures of others at its address do not count for it either. */
  unlock(name: string, nowMs: number): void {
    this.#pairs.forget((pair) => pair.startsWith(pairOf(name, "")));
    this.#names.forget((key) => key === name);
    this.#unlocked.set(name, nowMs + UNLOCKED_MS);
  }
}

/** Neither part has a blank. */
function pairOf(name: string, network: string): string {
  return `${name} ${network}`;
}

/** An IPv4 address, or the first 64 bits of an IPv6 address. */
function networkOf(host: string): string {
  if (!host.includes(":")) return host;
  if (host.includes(".")) return host.slice(host.lastIndexOf(":") + 1);
  const [front = "", back] = host.split("::");
  const groups = front === "" ? [] : front.split(":");
  const behind = back === undefined || back === "" ? [] : back.split(":");
  while (back !== undefined && groups.length + behind.length < ADDRESS_GROUPS) groups.push("0");
  return [...groups, ...behind].slice(0, NETWORK_GROUPS).join(":");
}

const KEYS_MAX = 4_096;

/**
 * Limits failed attempts for each key: some at once, then one per interval. A key is stored with the time at which its
 * budget is full again, so it expires by itself. The table is bounded: the key with the oldest failure is removed
 * first.
 */
export class AttemptBudget {
  readonly #atOnce: number;
  readonly #refillMs: number;
  readonly #fullAtMs = new RecentMap<number>(KEYS_MAX);

  /** `atOnce` failures, and another one every `refillMs`. */
  constructor(atOnce: number, refillMs: number) {
    this.#atOnce = atOnce;
    this.#refillMs = refillMs;
  }

  /** Milliseconds until the key may fail again; 0: now. */
  waitMs(key: string, nowMs: number): number {
    const missingMs = (this.#fullAtMs.get(key) ?? nowMs) - nowMs;
    return Math.max(0, missingMs - (this.#atOnce - 1) * this.#refillMs);
  }

  spend(key: string, nowMs: number): void {
    const fullAtMs = Math.max(nowMs, this.#fullAtMs.get(key) ?? nowMs) + this.#refillMs;
    this.#fullAtMs.set(key, fullAtMs);
  }

  forget(isMeant: (key: string) => boolean): void {
    for (const key of [...this.#fullAtMs.keys()]) if (isMeant(key)) this.#fullAtMs.delete(key);
  }
}

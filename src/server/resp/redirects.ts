/**
 * Decides which commands of a connection to the port for Redis Cluster are answered with MOVED. Every node can execute
 * every command, so a redirect only teaches the client a shorter way, and is sent only where it does no harm:
 *
 * - A redirect begins at a command that has arrived alone, outside a transaction, and whose keys share a slot. Clients
 *   repeat a half executed pipeline badly or not at all, so pipelines are forwarded.
 * - Commands on that slot that were already on their way get the same redirect, even if the leader has changed again.
 *   If they ran here, they would pass the command that the client is about to repeat.
 *
 * A node outside its cluster refuses every command with keys. Main thread only.
 */
import { isQuorum } from "../../core/bucket-kinds.ts";
import { slotOf } from "../../core/token-table.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { type CommandInfo, keysIn, scriptKeys } from "../command-api/command-info.ts";
import { clusterDown, type SlotMap } from "../command-api/slot-map.ts";
import type { WaitingClient } from "./client-wait.ts";
import { SlotHolds } from "./slot-holds.ts";

/** The time in which commands may still arrive that a client has sent before it read a redirect. */
const CROSSING_MS = 100;
/** The slots whose redirects a connection remembers. */
const REMEMBERED_MAX = 64;

/** The command is probably redirected. `confirm` decides. */
export const TO_CONFIRM: unique symbol = Symbol("to confirm");

interface Redirect {
  readonly address: string;
  /** The last time at which the address was the leader's. */
  readonly sentMs: number;
  readonly batch: number;
}

export class Redirects {
  readonly #client: WaitingClient;
  readonly #holds: SlotHolds;
  /** By slot, oldest first. */
  readonly #sent = new Map<number, Redirect>();
  /** Counts the runs of commands of which each had arrived before the previous one was taken. */
  #batch = 0;
  #hadMore = false;
  #isAsking = false;
  /** Whether the last command has arrived alone, and not after ASKING. */
  #mayRedirect = false;

  constructor(client: WaitingClient) {
    this.#client = client;
    this.#holds = new SlotHolds(client);
  }

  /** Returns the error reply of a command, or null if it runs here. `hasMore`: further input has arrived behind it. */
  check(entry: CommandInfo, request: RequestArguments, hasMore: boolean): string | typeof TO_CONFIRM | null {
    const isAlone = !this.#hadMore && !hasMore;
    const wasAsking = this.#isAsking;
    if (!this.#hadMore) this.#batch += 1;
    this.#hadMore = hasMore;
    this.#isAsking = entry.name === "asking";
    this.#mayRedirect = isAlone && !wasAsking;
    if (entry.selectsBucket === true) return selectionRefusal(entry, request);
    const { reason } = this.#client.coordinator.exclusion;
    if (reason !== null && (entry.name === "ssubscribe" || slotsOf(entry, request).length > 0))
      return clusterDown(reason);
    if (entry.name === "readonly") this.#sent.clear();
    // A client that has turned replies off would never learn of the redirect.
    if ((!isAlone && this.#sent.size === 0) || wasAsking || this.#client.session.replies !== "on") return null;
    const slots = slotsOf(entry, request);
    const slot = this.#isRedirectable(slots) ? slots[0]! : null;
    const address = slot === null ? null : this.#leaderOf(this.#recentMap, slot, entry);
    if (slot !== null && address !== null && this.#sent.get(slot)?.address === address)
      return this.#send(slot, address);
    return this.#repeatedRedirect(slots) ?? (isAlone && address !== null ? TO_CONFIRM : null);
  }

  /** Returns the redirect according to the present leaders, or null. */
  *confirm(entry: CommandInfo, request: RequestArguments): Waiting<string | null> {
    const { port, session } = this.#client;
    const slot = slotsOf(entry, request)[0]!;
    const map = yield* port.slotMaps.present(session.bucket);
    const address = map.hasCatalog ? this.#leaderOf(map, slot, entry) : null;
    return address === null ? null : this.#send(slot, address);
  }

  /** Call it when the wait for `confirm` has ended, because input may have arrived meanwhile. */
  resumed(hasMore: boolean): void {
    this.#hadMore = hasMore;
  }

  /** Call it after a command has run here, or has begun to wait. */
  ran(entry: CommandInfo, request: RequestArguments): void {
    const { wait, session } = this.#client;
    if (entry.name === "ssubscribe") this.#holds.addChannels(request);
    if (wait === null) return;
    const slots = slotsOf(entry, request);
    const slot = this.#mayRedirect && session.replies === "on" && this.#isRedirectable(slots) ? slots[0]! : null;
    const redirect = (map: SlotMap): string | null => {
      if (map.exclusion !== null || slot === null) return map.exclusion;
      const address = map.hasCatalog ? this.#leaderOf(map, slot, entry) : null;
      return address === null ? null : this.#send(slot, address);
    };
    this.#holds.addWait({ wait, redirect });
  }

  get #recentMap(): SlotMap {
    return this.#client.port.slotMaps.recent(this.#client.session.bucket);
  }

  #isRedirectable(slots: readonly number[]): boolean {
    const { transactions, session } = this.#client;
    if (transactions.isQueueing || transactions.watches !== null || transactions.open !== null) return false;
    return slots.length > 0 && slots.every((slot) => slot === slots[0]) && !isQuorum(session.bucket.settings);
  }

  /** The address of the slot's leader; null if the command belongs here, or no better node is known. */
  #leaderOf(map: SlotMap, slot: number, entry: CommandInfo): string | null {
    const { master, isLed, voters } = map.rangeOf(slot);
    if (master.isSelf || !isLed) return null;
    const { mode } = this.#client.session.read;
    const isReplica = map.self.master === master || voters.includes(map.self.member.name);
    const isRead = entry.isRead || entry.flags.includes("readonly");
    if (isReplica && isRead && (mode === "follower" || mode === "stale")) return null;
    const { host, port } = map.placeOf(master, this.#client.localHost);
    return `${host}:${port}`;
  }

  /** The redirect of an earlier command that this one must not pass, or null. */
  #repeatedRedirect(slots: readonly number[]): string | null {
    for (const slot of slots) {
      const earlier = this.#sent.get(slot);
      if (earlier === undefined) continue;
      if (earlier.batch !== this.#batch && this.#client.port.clock.monotonicMs() - earlier.sentMs >= CROSSING_MS) {
        this.#sent.delete(slot);
        continue;
      }
      const repeated = { ...earlier, batch: this.#batch };
      for (const other of slots.slice(0, REMEMBERED_MAX - 1)) this.#remember(other, repeated);
      this.#remember(slot, repeated);
      return `MOVED ${slot} ${earlier.address}`;
    }
    return null;
  }

  #send(slot: number, address: string): string {
    this.#remember(slot, { address, sentMs: this.#client.port.clock.monotonicMs(), batch: this.#batch });
    return `MOVED ${slot} ${address}`;
  }

  #remember(slot: number, redirect: Redirect): void {
    this.#sent.delete(slot);
    this.#sent.set(slot, redirect);
    if (this.#sent.size > REMEMBERED_MAX) this.#sent.delete(this.#sent.keys().next().value!);
  }
}

function slotsOf(entry: CommandInfo, request: RequestArguments): readonly number[] {
  const { bytes, starts, ends } = request;
  const positions = keysIn(entry.isScript === true ? { keys: scriptKeys(request) } : entry, request);
  return positions.map((at) => slotOf(bytes, starts[at]!, ends[at]!));
}

/** A client that follows a redirect opens a new connection, which would be in another bucket. */
function selectionRefusal({ name }: CommandInfo, request: RequestArguments): string | null {
  if (name === "select" && (request.integer(1) ?? 0n) === 0n) return null;
  return `ERR ${name.toUpperCase()} is not allowed in cluster mode`;
}

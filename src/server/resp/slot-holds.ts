/**
 * What a connection to the port for Redis Cluster holds because this node owns a slot. It ends with that ownership, as
 * in Valkey, because clients look for the new owner only then:
 *
 * - A sharded subscription gets `sunsubscribe` when this node stops being the slot's master, or a replica of that.
 *   It outlasts the promotion of a replica.
 * - A blocked command gets the redirect that it would get if it arrived now.
 *
 * Nothing ends while the slot has no leader. A subscription at a node that has never owned its slot stays, because
 * every node gets every message. Main thread only.
 */
import { slotOf } from "../../core/token-table.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { WaitingCommand } from "../command-api/command-client.ts";
import { Push } from "../messages/push.ts";
import type { SlotHolder, SlotMap } from "../command-api/slot-map.ts";
import type { WaitingClient } from "./client-wait.ts";

const Rank = { none: 0, replica: 1, master: 2 } as const;
type Rank = (typeof Rank)[keyof typeof Rank];

/** A blocked command. `redirect` returns its error reply, or null if it may stay. */
interface HeldWait {
  readonly wait: WaitingCommand;
  readonly redirect: (map: SlotMap) => string | null;
}

export class SlotHolds implements SlotHolder {
  readonly #client: WaitingClient;
  /** The slots of sharded subscriptions, and this node's last rank for each. */
  readonly #subscribed = new Map<number, Rank>();
  #held: HeldWait | null = null;
  /** The layout of the last review; empty if there are new holds. */
  #layout = "";

  constructor(client: WaitingClient) {
    this.#client = client;
  }

  /** Takes an SSUBSCRIBE that has run. */
  addChannels({ bytes, starts, ends, count }: RequestArguments): void {
    const map = this.#map;
    for (let at = 1; at < count; at++) {
      const slot = slotOf(bytes, starts[at]!, ends[at]!);
      if (!this.#subscribed.has(slot)) this.#subscribed.set(slot, rankOf(map, slot));
    }
    this.#watch();
  }

  addWait(held: HeldWait): void {
    this.#held = held;
    this.#watch();
  }

  review(): boolean {
    const { wait, subscriptions, isGone } = this.#client;
    if (this.#held?.wait !== wait) this.#held = null;
    if ((subscriptions?.countFor("sharded") ?? 0) === 0) this.#subscribed.clear();
    if (isGone || (this.#held === null && this.#subscribed.size === 0)) return false;
    const map = this.#map;
    if (map.layout === this.#layout) return true;
    this.#layout = map.layout;
    const redirect = this.#held?.redirect(map) ?? null;
    if (redirect !== null) wait?.redirect(redirect);
    this.#unsubscribe(this.#takeLostSlots(map));
    return true;
  }

  get #map(): SlotMap {
    return this.#client.port.slotMaps.recent(this.#client.session.bucket);
  }

  #watch(): void {
    this.#layout = "";
    this.#client.port.slotMaps.watch(this);
  }

  #takeLostSlots(map: SlotMap): ReadonlySet<number> {
    const lost = new Set<number>();
    for (const [slot, formerRank] of this.#subscribed) {
      const rank = map.rangeOf(slot).isLed ? rankOf(map, slot) : formerRank;
      if (map.exclusion !== null || rank < formerRank) lost.add(slot);
      else this.#subscribed.set(slot, rank);
    }
    for (const slot of lost) this.#subscribed.delete(slot);
    return lost;
  }

  #unsubscribe(slots: ReadonlySet<number>): void {
    const { subscriptions } = this.#client;
    if (subscriptions === null || slots.size === 0) return;
    for (const { name } of subscriptions.topics.sharded) {
      if (!slots.has(slotOf(name, 0, name.length))) continue;
      subscriptions.delete("sharded", name);
      this.#client.push(new Push("sunsubscribe", name, subscriptions.countFor("sharded")));
    }
  }
}

function rankOf(map: SlotMap, slot: number): Rank {
  const { master } = map.rangeOf(slot);
  if (master.isSelf) return Rank.master;
  return master === map.self.master ? Rank.replica : Rank.none;
}

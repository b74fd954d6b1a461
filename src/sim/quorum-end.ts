/**
 * The end of a run with quorum buckets. The operator corrects the clocks and removes lost nodes by force, and does
 * nothing else. Then it must hold that
 *
 *   - every move and repair ends, all owners of a key have the same version, and no other node has one
 *   - this version agrees with the key's history: nothing acknowledged is lost, and no deleted value has returned
 *   - after some days no tombstone, expired value or hint is left, and the history still agrees
 */
import { runCatching } from "../core/waiting.ts";
import { LocalBucket } from "../modules/quorum/node/local-shard.ts";
import { text, utf8 } from "../core/bytes/bytes.ts";
import { expiryIn, isLiveAt, purgeTimeIn, stampIn, valueIn } from "../record/quorum-version-format.ts";
import { entriesOf } from "./checks/replica-state.ts";
import { type QuorumClients, type SimBucket, valueText } from "./clients/quorum-clients.ts";
import { type Calendar, DAY_MS } from "./faults/calendar.ts";
import type { SimNode } from "./sim-node.ts";
import type { Scheduler } from "./world/scheduler.ts";
import { stampNumber } from "../core/stamp.ts";

const LOOK_MS = 200;
const WAIT_MS_MAX = 30_000;
/** An expired value needs one period to get its purge time, and one more to be purged. Wrong clocks add some days. */
const PERIOD_COUNT = 2;
const PERIOD_MS = 8 * DAY_MS;

export class QuorumEnd {
  readonly #nodes: readonly SimNode[];
  readonly #scheduler: Scheduler;
  readonly #buckets: readonly SimBucket[];
  readonly #calendar: Calendar;
  /** Runs the cluster for this time. False if another check has failed. */
  readonly #advance: (ms: number) => boolean;

  constructor(
    nodes: readonly SimNode[],
    scheduler: Scheduler,
    { buckets }: QuorumClients,
    calendar: Calendar,
    advance: (ms: number) => boolean,
  ) {
    this.#nodes = nodes;
    this.#scheduler = scheduler;
    this.#buckets = buckets;
    this.#calendar = calendar;
    this.#advance = advance;
  }

  /** Returns the violations. */
  judge(): readonly string[] {
    if (this.#staying.every((node) => node.quorum?.node.ring.epoch === 0)) return [];
    this.#calendar.correctAll();
    for (let period = 0; ; period++) {
      const pending = this.#await(() => this.#removeLost() ?? this.#move() ?? this.#damage() ?? this.#difference());
      const wrong = pending === null ? this.#wrongVersions() : [pending];
      if (wrong.length > 0 || period === PERIOD_COUNT) return wrong.length > 0 ? wrong : this.#leftovers();
      const beganCounts = new Map(this.#staying.map((node) => [node, node.quorum?.sweeps.figures.begunCount ?? 0]));
      const unswept = this.#await(() => unsweptAmong(beganCounts));
      if (unswept !== null) return [unswept];
      this.#calendar.pass(PERIOD_MS);
    }
  }

  get #staying(): readonly SimNode[] {
    return this.#nodes.filter((node) => !node.isRetired);
  }

  /** `pending` describes what has not happened yet. Returns its last description. */
  #await(pending: () => string | null): string | null {
    for (let ms = 0; ms < WAIT_MS_MAX; ms += LOOK_MS) if (pending() === null || !this.#advance(LOOK_MS)) break;
    return pending();
  }

  #removeLost(): string | null {
    const scheduler = this.#scheduler;
    const { members, memberAdmin, process } = scheduler.random.pick(this.#staying);
    const lost = members.find(({ name }) => this.#nodes.some((node) => node.name === name && node.isRetired));
    if (lost === undefined || lost.forced === true) return null;
    scheduler.schedule(0, process, () => memberAdmin && runCatching(memberAdmin.retire(lost, true)));
    return `${lost.name} cannot be removed by force`;
  }

  #move(): string | null {
    const layouts = this.#staying.map((node) => node.quorum?.node.ring.current?.layout);
    const isSettled = layouts.every(
      (layout) =>
        layout?.phase === "settled" && layout.number === layouts[0]!.number && layout.hosts.length === layouts.length,
    );
    return isSettled ? null : `the ring does not settle: ${JSON.stringify(layouts)}`;
  }

  #damage(): string | null {
    const damaged = this.#staying.find(({ quorum }) => {
      const { quarantined, lacking } = quorum!.report().damage;
      return quarantined + lacking.length > 0;
    });
    return damaged === undefined ? null : `the local shard of ${damaged.name} stays damaged`;
  }

  #difference(): string | null {
    for (const { name, histories } of this.#buckets) {
      const { quorum, coordinator } = this.#staying[0]!;
      // After a wrong clock, some owners keep a tombstone beyond its purge time.
      const isDue = (version: Uint8Array): boolean =>
        purgeTimeIn(version) !== 0 && purgeTimeIn(version) <= quorum!.operations.wallMs();
      const stored = this.#staying.map((node) => new Map([...versionsOn(node, name)].filter(([, one]) => !isDue(one))));
      const bucket = quorum!.node.ring.current!.buckets.get(coordinator!.buckets.ref(name).id);
      for (const [key, history] of bucket === undefined ? [] : histories) {
        const owners = bucket!.ownersOf(utf8(key));
        const copies = this.#staying.map((node, place) => ({
          node: node.name,
          isOwner: owners.includes(node.quorum!.node.identity.nodeId),
          version: stored[place]!.get(key)?.subarray(0, 40).toHex(),
        }));
        const common = copies.find(({ isOwner }) => isOwner)?.version;
        if (copies.some(({ isOwner, version }) => version !== (isOwner ? common : undefined)))
          return history.describe(`its owners differ, or another node has it: ${JSON.stringify(copies)}`);
      }
    }
    return null;
  }

  #wrongVersions(): string[] {
    return this.#buckets.flatMap(({ name, histories }) => {
      const versions = new Map(this.#staying.flatMap((node) => [...versionsOn(node, name)]));
      return [...histories].flatMap(([key, history]) => {
        const version = versions.get(key);
        const isValue = version !== undefined && isLiveAt(0, version);
        const found = isValue ? { value: valueText(valueIn(version)), stamp: stampNumber(stampIn(version)) } : null;
        return history.judgeEnd(found) ?? [];
      });
    });
  }

  /** Every expiry of the run has passed by now. */
  #leftovers(): string[] {
    const leftover = (): string | null => {
      for (const node of this.#staying) {
        if (node.quorum!.hints.accounts.size + entriesOn(node, LocalBucket.hints).size > 0)
          return `${node.name} still has hints`;
        for (const { name } of this.#buckets)
          for (const [key, version] of versionsOn(node, name))
            if (!isLiveAt(0, version) || expiryIn(version) !== 0) return `${node.name} never purges ${name}/${key}`;
      }
      return null;
    };
    const violation = this.#await(leftover);
    return violation === null ? [] : [violation];
  }
}

/**
 * Removes the nodes that have finished a later sweep without missing a member. Some networks break streams until the
 * end, so the last sweeps of all nodes are rarely whole at the same time.
 */
function unsweptAmong(beganCounts: Map<SimNode, number>): string | null {
  for (const [node, beganCount] of beganCounts) {
    const last = node.quorum?.sweeps.figures.last;
    if (last && last.number > beganCount && last.missed.length === 0) beganCounts.delete(node);
  }
  const [late] = beganCounts.keys();
  return late === undefined ? null : `${late.name} finishes no sweep`;
}

function versionsOn(node: SimNode, bucket: string): ReadonlyMap<string, Uint8Array> {
  const id = node.coordinator?.buckets.ref(bucket).id ?? 0;
  return id === 0 ? new Map() : entriesOn(node, id);
}

function entriesOn(node: SimNode, bucket: number): ReadonlyMap<string, Uint8Array> {
  const entries = node.readLocal((reader) => entriesOf(reader, bucket, null)) ?? [];
  return new Map(entries.map(([key, value]) => [text(key), value]));
}

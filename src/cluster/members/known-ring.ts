/**
 * The newest ring that this node has seen, from its replica of the catalog or from a peer.
 *
 * Invariant: a ring is on disk before the node acts on it. So a node that has sent its keys to their new owners never
 * accepts a write of an earlier epoch again, not even after a restart. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Environment } from "../../env/environment.ts";
import {
  decodeRing,
  type Drop,
  type Host,
  QUORUM_BUCKETS_MAX,
  RING_FILE,
  RING_KEY,
  type RingRecord,
} from "../../record/system/ring-format.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { Identity } from "./identity.ts";
import { Ring } from "./token-ring.ts";

/** One FLUSHALL may retire this many ids. */
const DROPS_MAX = QUORUM_BUCKETS_MAX;

export class KnownRing {
  /** Null until the first quorum bucket of the cluster is created. */
  current: Ring | null = null;
  /** The ids of dropped or emptied buckets that the local shard has not fenced yet. */
  readonly retiredIds = new Set<number>();
  /** The latest drops that this node has heard of as a holder (retired-buckets.ts). */
  drops: readonly Drop[] = [];
  /** Called after a newer ring is adopted. The quorum module sets it, after shard 0 has begun to open. */
  onChange: () => void = () => undefined;
  readonly #identity: Identity;
  readonly #self: Host;
  readonly #catalog: Catalog;
  readonly #environment: Pick<Environment, "clock" | "log">;
  #hasNewConfirmations = false;
  /** A newer ring that could not be saved. */
  #unsaved: RingRecord | null = null;

  /** Throws CORRUPTION if the saved ring is damaged. */
  constructor(identity: Identity, rack: string, catalog: Catalog, environment: Pick<Environment, "clock" | "log">) {
    this.#identity = identity;
    this.#self = { id: identity.nodeId, rack };
    this.#catalog = catalog;
    this.#environment = environment;
    const saved = identity.readFile(RING_FILE);
    if (saved === null) return;
    this.current = new Ring(saved.ring, this.#self, null);
    this.drops = saved.drops ?? [];
    for (const id of saved.retiredIds) this.retiredIds.add(id);
    this.#teachCatalog();
  }

  get epoch(): number {
    return this.current?.epoch ?? 0;
  }

  /** Takes changes that this node's replica of shard 0 has applied. */
  learn(changes: readonly SystemChange[]): void {
    for (const { key, value } of changes) {
      if (key.length !== RING_KEY.length || text(key) !== RING_KEY) continue;
      this.adopt(decodeRing(value));
      // A replica that is behind has just told the catalog about an earlier state of these buckets.
      this.#teachCatalog();
    }
  }

  /** Takes a ring if it is newer. */
  adopt(record: RingRecord | null): void {
    if (record === null || record.epoch <= this.epoch) return;
    const previous = this.current;
    const ring = new Ring(record, this.#self, previous);
    for (const id of previous?.buckets.keys() ?? []) if (!ring.buckets.has(id)) this.retiredIds.add(id);
    const drops = [...this.drops, ...this.#dropsIn(ring)].slice(-DROPS_MAX);
    const failure = this.#save(record, drops);
    if (failure instanceof EnvelopeError) {
      if (this.#unsaved === null) this.#environment.log.error("the ring could not be saved", { why: failure.message });
      if (record.epoch > (this.#unsaved?.epoch ?? 0)) this.#unsaved = record;
      return;
    }
    this.current = ring;
    this.drops = drops;
    this.#teachCatalog();
    for (const { id, name } of previous?.buckets.values() ?? [])
      if (!ring.buckets.has(id)) this.#catalog.forget(name, id);
    this.onChange();
  }

  /** Takes the ring of a peer, which thereby confirms all drops up to that epoch. */
  heard(from: NodeId, record: RingRecord | null): void {
    this.adopt(record);
    this.confirmDrops(({ epoch }, node) => node === from && epoch <= (record?.epoch ?? 0));
  }

  confirmDrops(isConfirmed: (drop: Drop, node: NodeId) => boolean): void {
    this.drops = this.drops.map((drop) => {
      const awaited = drop.awaited.filter((node) => !isConfirmed(drop, node));
      if (awaited.length < drop.awaited.length) this.#hasNewConfirmations = true;
      return { ...drop, awaited };
    });
  }

  /** Saves confirmations, and tries again to save a ring, for example after the disk was full. */
  retry(): void {
    // A failure does no harm, because every peer confirms again when it connects.
    if (this.#hasNewConfirmations) this.#save(this.current!.record, this.drops);
    this.adopt(this.#unsaved);
    if (this.#unsaved !== null && this.#unsaved.epoch <= this.epoch) this.#unsaved = null;
  }

  #save(ring: RingRecord, drops: readonly Drop[]): unknown {
    this.#hasNewConfirmations = false;
    return caught(() => this.#identity.saveFile(RING_FILE, { ring, retiredIds: [...this.retiredIds], drops }));
  }

  /** A node that joins replays earlier rings, whose drops do not concern it. */
  #dropsIn({ buckets, epoch, layout }: Ring): Drop[] {
    if (this.current === null || !this.current.layout.holders.includes(this.#self.id)) return [];
    const heardMs = Math.floor(this.#environment.clock.wallMs());
    const awaited = layout.holders.filter((id) => id !== this.#self.id);
    const dropped = [...this.current.buckets.values()].filter(({ id }) => !buckets.has(id));
    return dropped.map(({ id, name }) => ({ id, name, epoch, heardMs, awaited }));
  }

  #teachCatalog(): void {
    for (const { name, entry } of this.current?.record.buckets ?? []) this.#catalog.learnEntry(name, entry);
    for (const { name, id } of this.#catalog.list()) if (this.retiredIds.has(id)) this.#catalog.forget(name, id);
  }
}

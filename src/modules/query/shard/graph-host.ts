/**
 * Keeps the graphs of the shards of one thread: carries out their orders, links new vectors, and saves and loads the
 * graphs. It normally has a thread of its own (graph-thread.ts).
 *
 * A graph is derived from the entries of its index. Its file only saves time, so it is not synced, and a damaged one is
 * ignored. A graph answers searches only while it has every stored vector.
 */
import { unreachable } from "../../../core/assert.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { hasPrefix } from "../../../core/prefix-index.ts";
import type { Disk } from "../../../env/disk.ts";
import type { VectorShape } from "../vectors/graph-format.ts";
import type { Metric } from "../vectors/kernel.ts";
import { type Candidates, type MemoryBudget, VectorSet } from "../vectors/vector-set.ts";
import type { GraphOrder, GraphReply } from "./graph-protocol.ts";
import type { GraphOptions } from "../../../shard/shard-options.ts";

/** A graph is saved after this many steps, or after a quarter of its size if that is more. */
const UNSAVED_STEPS_MIN = 10_000;

type Order<Type> = Extract<GraphOrder, { type: Type }>;

interface Hosted {
  readonly order: Order<"open">;
  readonly set: VectorSet;
  /** The vector of the present order. The bytes of an order are not aligned. */
  readonly floats: Float32Array<ArrayBuffer>;
  readonly floatBytes: Uint8Array;
  isComplete: boolean;
  /** A vector has found no memory: since the last comparison began, and in the last that has ended or since. */
  hasOverflowed: boolean;
  isFull: boolean;
  unsavedSteps: number;
}

export class GraphHost {
  readonly #disk: Disk | null;
  readonly #isReadOnly: boolean;
  readonly #budget: MemoryBudget;
  readonly #reply: (reply: GraphReply) => void;
  readonly #graphs = new Map<number, Hosted>();
  readonly #unreported = new Set<Hosted>();

  constructor(disk: Disk, options: Omit<GraphOptions, "code" | "hold">, reply: (reply: GraphReply) => void) {
    this.#disk = options.areSaved ? disk : null;
    this.#isReadOnly = options.isReadOnly === true;
    this.#budget = sharedBudget(options);
    this.#reply = reply;
  }

  get hasFigures(): boolean {
    return this.#unreported.size > 0;
  }

  take(order: GraphOrder): void {
    if (order.type === "open") return this.#open(order);
    const hosted = this.#graphs.get(order.graph)!;
    switch (order.type) {
      case "put":
        return this.#put(hosted, order);
      case "compare":
        hosted.set.doubtAll();
        hosted.hasOverflowed = false;
        hosted.isComplete &&= !order.isStale;
        return;
      case "compared":
        hosted.set.deleteDoubted();
        hosted.isFull = hosted.hasOverflowed;
        hosted.isComplete = !hosted.isFull;
        return this.#report(hosted);
      case "search":
        return this.#reply({
          type: "found",
          graph: order.graph,
          candidates: hosted.isComplete ? search(hosted, order) : null,
        });
      case "close":
        return this.#close(hosted, order);
      default:
        return unreachable(order);
    }
  }

  /** One step of each graph. False if none had work. */
  step(): boolean {
    let hasWorked = false;
    for (const hosted of this.#graphs.values()) {
      if (!hosted.set.step()) continue;
      hasWorked = true;
      this.#unreported.add(hosted);
      if (++hosted.unsavedSteps > Math.max(UNSAVED_STEPS_MIN, hosted.set.size / 4)) this.#save(hosted);
    }
    return hasWorked;
  }

  /** Sends the figures that have changed. */
  reportAll(): void {
    for (const hosted of this.#unreported) this.#report(hosted);
  }

  /** Returns the memory of all graphs to the node. */
  release(): void {
    for (const { set } of this.#graphs.values()) set.close();
  }

  #report(hosted: Hosted): void {
    const { size: vectorCount, backlog, reservedBytes: byteCount } = hosted.set;
    this.#unreported.delete(hosted);
    this.#reply({ type: "figures", graph: hosted.order.graph, vectorCount, backlog, byteCount, isFull: hosted.isFull });
  }

  #open(order: Order<"open">): void {
    const shape = { ...order, metric: order.metric as Metric };
    const loaded = this.#withDisk(order, (disk) =>
      disk.exists(order.path) ? this.#load(disk, order.path, shape) : null,
    );
    const floats = new Float32Array(order.dimensions);
    const state = { isComplete: false, hasOverflowed: false, isFull: false, unsavedSteps: 0 };
    const set = loaded ?? new VectorSet(shape, this.#budget);
    this.#graphs.set(order.graph, { order, set, floats, floatBytes: new Uint8Array(floats.buffer), ...state });
  }

  #put(hosted: Hosted, { key, vector }: Order<"put">): void {
    this.#unreported.add(hosted);
    if (vector === null) return void hosted.set.delete(key);
    hosted.floatBytes.set(vector);
    if (hosted.set.put(key, hosted.floats) !== "full") return;
    hosted.hasOverflowed = true;
    hosted.isComplete = false;
    if (hosted.isFull) return;
    hosted.isFull = true;
    this.#report(hosted);
  }

  #close(hosted: Hosted, { graph, file }: Order<"close">): void {
    const { order } = hosted;
    if (file === "save" && hosted.unsavedSteps > 0) this.#save(hosted);
    if (file === "remove" && !this.#isReadOnly) this.#withDisk(order, (disk) => removeIfPresent(disk, order.path));
    hosted.set.close();
    this.#graphs.delete(graph);
    this.#unreported.delete(hosted);
    this.#reply({ type: "closed", graph, error: null });
  }

  #load(disk: Disk, path: string, shape: VectorShape): VectorSet | null {
    const file = disk.open(path, "read");
    let position = 0;
    try {
      return VectorSet.load(shape, this.#budget, (into) => {
        if (file.read(into, position) < into.length)
          throw new EnvelopeError("CORRUPTION", "the saved vectors are cut short");
        position += into.length;
      });
    } finally {
      file.close();
    }
  }

  #save(hosted: Hosted): void {
    const { path, spareBytes } = hosted.order;
    const aside = `${path}.new`;
    hosted.unsavedSteps = 0;
    if (this.#isReadOnly) return;
    this.#withDisk(hosted.order, (disk) => {
      if (disk.freeBytes(path.slice(0, path.lastIndexOf("/"))) < hosted.set.reservedBytes + spareBytes)
        throw new EnvelopeError("DISKFULL", "the disk has too little room for the graph");
      const file = disk.open(aside, "create");
      try {
        let position = 0;
        for (const piece of hosted.set.save()) {
          file.write(piece, position);
          position += piece.length;
        }
        disk.rename(aside, path);
      } finally {
        file.close();
        removeIfPresent(disk, aside);
      }
    });
  }

  #withDisk<Value>({ graph }: Order<"open">, work: (disk: Disk) => Value): Value | null {
    const disk = this.#disk;
    const outcome = disk === null ? null : caught(() => work(disk));
    if (!(outcome instanceof EnvelopeError)) return outcome;
    this.#reply({ type: "trouble", graph, error: outcome.message });
    return null;
  }
}

function search({ set, floats, floatBytes }: Hosted, { vector, k, ef, prefixes }: Order<"search">): Candidates {
  floatBytes.set(vector);
  const among = prefixes === null ? undefined : (key: Uint8Array) => prefixes.some((prefix) => hasPrefix(key, prefix));
  return set.search(floats, { k, ef, among });
}

function removeIfPresent(disk: Disk, path: string): void {
  if (disk.exists(path)) disk.remove(path);
}

function sharedBudget({ reserved, bytesMax }: Pick<GraphOptions, "reserved" | "bytesMax">): MemoryBudget {
  const words = new BigInt64Array(reserved);
  const release = (byteCount: number): void => void Atomics.sub(words, 0, BigInt(byteCount));
  const reserve = (byteCount: number): boolean => {
    const fits = Number(Atomics.add(words, 0, BigInt(byteCount))) + byteCount <= bytesMax;
    if (!fits) release(byteCount);
    return fits;
  };
  return { reserve, release };
}

/**
 * The shard's side of the graph of one vector field. It sends the graph every change of the field's entries.
 *
 * A *comparison* walks all entries and sends them again. The graph keeps the vectors that are unchanged, and deletes
 * those that were not sent. It follows a start, a snapshot and a repair. It also frees the memory of expired keys, and
 * gives a graph that was full another try. Shard thread.
 */
import { unreachable } from "../../../core/assert.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { HEAD_BYTES, type IndexPart, VECTOR } from "../../../indexing/entry-format.ts";
import { Budget, type Rows, rangeOfPrefix, storedValue, walkStep } from "../../../indexing/rows.ts";
import type { ShardEnvironment } from "../../../shard/shard-options.ts";
import type { FileFate, GraphLink, GraphOrder, GraphReply } from "./graph-protocol.ts";

export const KEY_START = HEAD_BYTES + VECTOR.length;
/** With more orders than this in the queue, changes are dropped, and a comparison catches up later. */
const QUEUED_BYTES_MAX = 32 * 1024 * 1024;
const COMPARED_VISITS_PER_STEP = 1024;
/** The pause before a comparison that is not urgent: at least this long, and a multiple of the last one's duration. */
const PAUSE_MS_MIN = 10_000;
const PAUSE_FACTOR = 20;

export interface GraphPlace {
  readonly shard: number;
  readonly bucket: number;
  readonly part: IndexPart;
  readonly path: string;
  readonly spareBytes: number;
}

/** The `Candidates` of a search, with keys as byte strings. */
export interface NearKeys {
  readonly keys: readonly string[];
  readonly reach: number;
}

/** Null if the graph lacks vectors. */
type Found = (near: NearKeys | null) => void;

export class ShardGraph {
  readonly place: GraphPlace;
  figures = { vectorCount: 0, backlog: 0, byteCount: 0, isFull: false };
  isClosed = false;
  readonly #env: ShardEnvironment;
  readonly #link: GraphLink;
  readonly #graph: number;
  readonly #searches: Found[] = [];
  /** Changes were not sent, and no comparison has begun since. */
  #isStale = true;
  #comparison: { from: string | null; readonly beganMs: number } | null = null;
  #hasMetDamage = false;
  #pauseEndMs = 0;
  #firstExpiryMs = Number.POSITIVE_INFINITY;

  constructor(env: ShardEnvironment, link: GraphLink, place: GraphPlace) {
    this.#env = env;
    this.#link = link;
    this.place = place;
    this.#graph = link.add((reply) => this.#replied(reply));
    const { dimensions, metric, algorithm, m, efConstruction } = place.part.fields[0]!.vector!;
    const shape = { dimensions, metric, m: algorithm === "flat" ? 0 : m, efConstruction };
    link.send({ type: "open", graph: this.#graph, ...shape, path: place.path, spareBytes: place.spareBytes });
  }

  /** The entries may have changed without a write. */
  markStale(): void {
    this.#isStale = true;
  }

  /** A null vector deletes the key. */
  put(key: Uint8Array, vector: Uint8Array | null, expiryMs: number): void {
    if (this.#link.queuedBytes > QUEUED_BYTES_MAX) this.#isStale = true;
    if (this.#isStale || this.isClosed) return;
    if (vector !== null && expiryMs !== 0) this.#firstExpiryMs = Math.min(this.#firstExpiryMs, expiryMs);
    this.#link.send({ type: "put", graph: this.#graph, key, vector });
  }

  search(order: Omit<Extract<GraphOrder, { type: "search" }>, "type" | "graph">, found: Found): void {
    if (this.#isStale || this.isClosed) return found(null);
    this.#searches.push(found);
    this.#link.send({ type: "search", graph: this.#graph, ...order });
    this.#link.flush();
  }

  /** `isClosed` is true once the file is written. */
  close(file: FileFate): void {
    this.#isStale = true;
    if (!this.isClosed) this.#link.send({ type: "close", graph: this.#graph, file });
    this.#link.flush();
  }

  /** Milliseconds until `compare` has work. `appliedMs` is the time of the last applied command. */
  dueInMs(appliedMs: number): number {
    if (this.isClosed || this.#link.queuedBytes > 0) return Number.POSITIVE_INFINITY;
    if (this.#isStale || this.#comparison !== null) return 0;
    const hasReason = this.figures.isFull || this.#hasMetDamage || this.#firstExpiryMs <= appliedMs;
    return hasReason ? Math.max(0, this.#pauseEndMs - this.#env.clock.monotonicMs()) : Number.POSITIVE_INFINITY;
  }

  /** One step of a comparison. Returns the error that has ended it, if any. */
  compare(rows: Rows): EnvelopeError | null {
    const { clock } = this.#env;
    if (this.#isStale || this.#comparison === null) {
      this.#link.send({ type: "compare", graph: this.#graph, isStale: this.#isStale });
      this.#comparison = { from: null, beganMs: clock.monotonicMs() };
      this.#isStale = false;
      this.#firstExpiryMs = Number.POSITIVE_INFINITY;
    }
    const { from, beganMs } = this.#comparison;
    const budget = new Budget(COMPARED_VISITS_PER_STEP);
    const walk = { space: "entries", ranges: [rangeOfPrefix(this.place.part.head)], isReverse: false, from } as const;
    const reached = caught(() =>
      walkStep(rows, walk, budget, (entry) => {
        budget.read(entry);
        this.put(
          entry.keyMemory.subarray(entry.keyStart + KEY_START, entry.keyEnd),
          storedValue(entry),
          entry.expiryMs,
        );
      }),
    );
    this.#hasMetDamage = reached instanceof EnvelopeError;
    this.#comparison = typeof reached === "string" ? { from: reached, beganMs } : null;
    this.#pauseEndMs = clock.monotonicMs() + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (clock.monotonicMs() - beganMs));
    if (reached === null) this.#link.send({ type: "compared", graph: this.#graph });
    return reached instanceof EnvelopeError ? reached : null;
  }

  #replied(reply: GraphReply): void {
    if (reply.type === "found") {
      const { candidates: found } = reply;
      return this.#searches.shift()!(found && { keys: found.keys.map((key) => byteString(key)), reach: found.reach });
    }
    const { log } = this.#env;
    const { shard, bucket, part } = this.place;
    const about = { shard, bucket, index: part.index.name };
    switch (reply.type) {
      case "figures":
        if (reply.isFull && !this.figures.isFull)
          log.warn("a vector index does not fit into vectorBytes; its searches read all stored vectors", about);
        this.figures = reply;
        return;
      case "trouble":
        return log.warn("the graph of a vector index could not be loaded or saved", { ...about, error: reply.error });
      case "closed":
        this.isClosed = true;
        this.figures = { vectorCount: 0, backlog: 0, byteCount: 0, isFull: false };
        if (reply.error !== null)
          log.error("the graph of a vector index has failed; its searches read all stored vectors", {
            ...about,
            error: reply.error,
          });
        for (const found of this.#searches.splice(0)) found(null);
        return;
      default:
        return unreachable(reply);
    }
  }
}

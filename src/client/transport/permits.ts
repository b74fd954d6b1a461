/**
 * The keys that the drafts of transactions may write without asking the node of one channel. A write with a permit
 * cannot be refused for a right, a name or the kind of its bucket, unless these change meanwhile. The node checks all
 * of that again at the commit.
 */
const BUCKETS_MAX = 4_096;
const PREFIXES_MAX = 64;
/** After a refusal, the writes to a bucket that have no permit do without one for this long. */
const REFUSAL_MS = 1_000;

interface BucketPermits {
  readonly prefixes: Uint8Array[];
  refusedAt: number;
}

export class Permits {
  /** The node raises it when the rights of the user change. */
  readonly epoch: number;
  readonly #buckets = new Map<string, BucketPermits>();

  constructor(epoch: number) {
    this.epoch = epoch;
  }

  stateOf(bucket: string, key: Uint8Array): "permitted" | "refused" | "unknown" {
    const known = this.#buckets.get(bucket);
    if (known === undefined) return "unknown";
    for (const prefix of known.prefixes) if (beginsWith(key, prefix)) return "permitted";
    return performance.now() - known.refusedAt < REFUSAL_MS ? "refused" : "unknown";
  }

  /** Notes the node's answer about a key. Null is a refusal. */
  learn(bucket: string, key: Uint8Array, prefixBytes: number | null): void {
    if (this.stateOf(bucket, key) === "permitted") return;
    if (this.#buckets.size === BUCKETS_MAX) this.clear();
    const known = this.#buckets.get(bucket) ?? { prefixes: [], refusedAt: Number.NEGATIVE_INFINITY };
    this.#buckets.set(bucket, known);
    if (prefixBytes === null) known.refusedAt = performance.now();
    else if (known.prefixes.push(key.slice(0, prefixBytes)) > PREFIXES_MAX) known.prefixes.shift();
  }

  clear(): void {
    this.#buckets.clear();
  }
}

/** The permits after a node has reported its epoch; null if it takes no drafts. */
export function permitsIn(epoch: number | undefined, earlier: Permits | null): Permits | null {
  return epoch === undefined ? null : epoch === earlier?.epoch ? earlier : new Permits(epoch);
}

function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix[i]) return false;
  return true;
}

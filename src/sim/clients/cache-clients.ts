/**
 * Clients of two small caches, one for each policy. A writer leaves its key after an error. It must hold that
 *
 *   - no write fails for lack of room (checks/client-errors.ts)
 *   - a read finds the last value of its key or nothing, and an evicted key stays absent
 *   - `expiring` never evicts a key without an expiry, even if the key had one when the leader chose it
 *   - a put into a bucket with a default expiry expires
 *   - after the faults, each cache is within its limit
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { shardsOf } from "../../core/token-table.ts";
import { CommandType } from "../../record/command-format.ts";
import { atNode, readAtOnce, readPage, transact, working, write, writing } from "../requests.ts";
import type { Task, Tasks } from "../tasks.ts";

const LIFE_MS = 1000 * 86_400_000;
const KEYS_MAX = 24;
const CACHES = {
  lru: { quotaKeys: KEYS_MAX, evict: "lru", defaultTtlMs: LIFE_MS },
  expiring: { quotaKeys: KEYS_MAX, evict: "expiring", placement: "single" },
} as const;
type CacheName = keyof typeof CACHES;

const WRITER_COUNT = 4;
/** A writer remembers about as many keys as its share of a cache. */
const KEPT_KEYS = KEYS_MAX / WRITER_COUNT;
/** After so many later keys, a key is among the next to be evicted. */
const COLD_AGE = (2 / 3) * KEYS_MAX;
const SHRINK = { tries: 20, pauseMs: 100 };
const COUNT = { after: null, examineMax: 1 << 20, pattern: null, mode: "count" } as const;

export class CacheClients {
  readonly #tasks: Tasks;
  /** The newest keys with an expiry, oldest first. */
  readonly #expiring: Uint8Array[] = [];
  #count = 0;

  constructor(tasks: Tasks) {
    this.#tasks = tasks;
  }

  tasks(): readonly Task[] {
    return Array.from({ length: WRITER_COUNT }).flatMap(() => [this.#fill(), this.#pin()]);
  }

  *#fill(): Task {
    const { random } = this.#tasks;
    const values = new Map<string, string | null>();
    yield* this.#create("lru");
    while (!this.#tasks.isClosing) {
      const keys = Array.from({ length: random.pick([1, 1, 3]) }, () => `cached/${this.#count++}`);
      if (values.size > 0 && random.chance(0.3)) keys[0] = random.pick([...values.keys()]);
      const value = `v${this.#count++}`;
      const operations = keys.map((key) => writing(CommandType.put, utf8(key), utf8(value)));
      const request =
        keys.length === 1 ? write("lru", operations[0]!) : transact("lru", { conditions: [], operations });
      const { kind } = yield request;
      for (const key of keys) kind === "error" ? values.delete(key) : values.set(key, value);
      for (const key of [...values.keys()].slice(0, -2 * KEPT_KEYS)) values.delete(key);
      if (values.size > 0) yield* this.#check(random.pick([...values.keys()]), values);
    }
    yield* this.#awaitLimit("lru");
  }

  *#check(key: string, values: Map<string, string | null>): Task {
    const { violations, work } = this.#tasks;
    const found = yield readAtOnce("lru", utf8(key), "linearizable", false);
    if (found.kind === "nil" && values.get(key) !== null) {
      work.evictions += 1;
      values.set(key, null);
    }
    if (found.kind !== "version") return;
    if (text(found.value) !== values.get(key))
      violations.push(`a cache has ${text(found.value)} in ${key}, and not ${values.get(key) ?? "nothing"}`);
    if (found.expiryMs === 0) violations.push(`${key} lacks the default expiry`);
  }

  /** Adds keys, and takes the expiry from some at about the time when they are due for eviction. One stays. */
  *#pin(): Task {
    const { random } = this.#tasks;
    yield* this.#create("expiring");
    let kept: Uint8Array | null = null;
    while (!this.#tasks.isClosing) {
      const fresh = utf8(`pinned/${this.#count++}`);
      yield atNode((node) => write("expiring", writing(CommandType.put, fresh, fresh, node.wallMs() + LIFE_MS)));
      const key = this.#expiring.push(fresh) > COLD_AGE ? this.#expiring.shift()! : null;
      if (key === null || random.chance(0.6)) continue;
      const pinned = yield write("expiring", writing(CommandType.persist, key));
      const isPinned = pinned.kind === "integer" && pinned.value === 1n;
      if (isPinned) yield* this.#checkKept(key);
      if (isPinned && kept === null) kept = key;
      else while ((yield write("expiring", writing(CommandType.delete, key))).kind === "error");
    }
    if (kept !== null) yield* this.#checkKept(kept);
    yield* this.#awaitLimit("expiring");
  }

  *#checkKept(key: Uint8Array): Task {
    if ((yield readAtOnce("expiring", key, "linearizable", true)).kind === "nil")
      this.#tasks.violations.push(`${text(key)} was evicted although it has no expiry`);
  }

  *#create(name: CacheName): Task {
    for (;;) {
      const result = yield working((node) => node.buckets.create(name, CACHES[name]));
      if (result.kind !== "error") return;
      // The node that has created it may have failed before every shard had the settings.
      const repeat = working((node) => node.buckets.alter(name, name === "lru" ? { defaultTtlMs: LIFE_MS } : {}));
      if (result.code === "BUCKET_EXISTS" && (yield repeat).kind !== "error") return;
    }
  }

  *#awaitLimit(name: CacheName): Task {
    let keyCount = 0;
    for (let tries = 0; tries < SHRINK.tries; tries++) {
      let shards: readonly number[] = [];
      yield working(function* ({ buckets }) {
        yield* buckets.lookUp(name);
        shards = shardsOf(buckets.ref(name));
      });
      keyCount = 0;
      for (const shard of shards) {
        const page = yield readPage(name, shard, COUNT);
        keyCount += page.kind === "page" ? page.matchCount : 0;
      }
      if (keyCount <= KEYS_MAX) return;
      yield this.#tasks.pause(SHRINK.pauseMs);
    }
    this.#tasks.violations.push(`the cache ${name} keeps ${keyCount} keys, above its limit of ${KEYS_MAX}`);
  }
}

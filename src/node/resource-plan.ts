/**
 * Divides the cores and memory of a node among its shards. Their number is certain only after the data directory has
 * been read, so the plan can be computed again from the same input.
 *
 * Memory: the shares that any load may fill are about half of the plan. The other half is for the runtime, the heaps of
 * its threads, and the filters and indexes of tables. In a large plan these need much less, which leaves room for state
 * buckets and vectors.
 */

/** These are shares of the planned memory. */
const MEMTABLES_SHARE = 1 / 8;
const POOL_SHARE = 1 / 4;
const REQUESTS_SHARE = 1 / 16;
/** Only a client that sends without reading fills this share, and it is closed beyond it. */
const BUFFERED_REQUESTS_SHARE = 1 / 2;
const LOG_TAILS_SHARE = 1 / 64;
/** Each of these bytes is also copied to the shard, to its log and to the followers. */
const UNCOMMITTED_SHARE = 1 / 32;
const INFLIGHT_SHARE = 1 / 64;
/** A shard builds a table in memory, and may flush while it compacts. */
const TABLES_SHARE = 1 / 32;
const ROWS_SHARE = 1 / 32;
const UNPACKED_BLOCKS_SHARE = 1 / 16;
/** Only state buckets use this share. Without them it belongs to the page cache. */
const STATES_SHARE = 1 / 4;
const VECTORS_SHARE = 1 / 4;
/** The same holds for the shares of the local shard of quorum buckets. It has a block cache only with workers. */
const LOCAL_MEMTABLES_SHARE = 1 / 16;
const LOCAL_BLOCKS_SHARE = 1 / 64;
/** Direct reads bypass the page cache, so blocks need their own memory. */
const DIRECT_BLOCKS_SHARE = 1 / 4;
/** One main thread cannot keep more workers busy, and each shard has memtables and a log of its own. */
const SHARDS_DEFAULT_MAX = 4;
const COMPACTORS_DEFAULT_MAX = 4;

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
/** With its code, buffers and garbage, a busy thread takes about a quarter of this. */
const BYTES_PER_WORKER = 384 * MIB;
const BYTES_PER_COMPACTOR = 768 * MIB;
/** The runtime takes about this much under heavy load. The pool gets its share of the rest, or of half the plan. */
const RUNTIME_BYTES = 256 * MIB;
/** More memory does not raise these settings above their defaults, and less would make the node slow. */
const UNCOMMITTED_BYTES = { min: 2 * MIB, max: 64 * MIB };
const INFLIGHT_BYTES = { min: MIB, max: 8 * MIB };
const TABLE_BYTES = { min: 4 * MIB, max: 16 * MIB };
const CLIENT_MEMORY_BYTES = { min: 128 * MIB, max: 512 * MIB };
/** The upper limits of these settings. */
const MEMTABLE_BYTES_MAX = 2 * GIB;
const BLOCK_CACHE_BYTES_MAX = 64 * GIB;
const ROW_CACHE_BYTES_MAX = GIB;
const LOG_TAIL_BYTES_MAX = GIB;
const STATE_BYTES_MAX = 64 * GIB;
/** A planned memtable may have this size even with a low replayBytes, because it must hold the longest value. */
const MEMTABLE_BYTES_USUAL = 64 * 1024 * 1024;

export interface MemoryPlan {
  readonly memtableBytes: number;
  readonly blockCacheBytes: number;
  readonly rowCacheBytes: number;
  readonly logTailBytes: number;
  readonly uncommittedBytes: number;
  readonly inflightBytes: number;
  readonly tableBytes: number;
  readonly stateBytes: number;
  readonly vectorBytes: number;
  readonly clientMemoryBytes: number;
}

export type LocalPlan = Readonly<Record<"memtableBytes" | "blockCacheBytes" | "replayBytes", number>>;

/** The planned memory, and the settings that depend on it. */
export interface MemoryRequest {
  readonly memoryBytes: number;
  /**
   * The same, or the whole limit of a container if the plan follows from that. It decides the number of shards and the
   * limits beyond which something is refused, so that the headroom of a plan refuses nothing.
   */
  readonly wholeBytes: number;
  readonly memtableArenas: number;
  readonly tableIo: "mmap" | "direct";
  /** Limit of log that a restart has to replay. A memtable is flushed before that, so a larger one is useless. */
  readonly replayBytes: number;
  /** The settings that are not set explicitly and follow from the plan. */
  readonly follows: readonly (keyof MemoryPlan)[];
  /** Values that the plan does not exceed. */
  readonly ceiling: Partial<MemoryPlan>;
}

export interface ResourceRequest {
  readonly cores: number;
  /** The setting; undefined if it follows from cores and shards. */
  readonly workers: number | undefined;
  readonly compactors: number | undefined;
  /** Null if no memory is planned. */
  readonly memory: MemoryRequest | null;
}

export interface ThreadPlan {
  readonly shards: number;
  readonly workers: number;
  readonly compactors: number;
}

/** A single node gets one shard for each worker, as far as the planned memory allows memtables of this size. */
export function defaultShards(request: ResourceRequest, memtableBytesMin: number): number {
  const whole = { ...request, memory: request.memory && { ...request.memory, memoryBytes: request.memory.wholeBytes } };
  let shards = Math.max(1, Math.min(SHARDS_DEFAULT_MAX, request.workers ?? request.cores - 1));
  while (shards > 1 && (planResources(whole, shards).memtableBytes ?? memtableBytesMin) < memtableBytesMin) shards -= 1;
  return shards;
}

export function planResources(request: ResourceRequest, shards: number): ThreadPlan & Partial<MemoryPlan> {
  // One or two cores get a worker too. Without one writes are a little faster, but all readers wait for every sync.
  const memoryBytes = request.memory?.memoryBytes ?? Number.POSITIVE_INFINITY;
  const workers =
    request.workers ?? Math.max(1, Math.min(shards, request.cores - 1, Math.floor(memoryBytes / BYTES_PER_WORKER)));
  const compactors =
    request.compactors ?? Math.min(defaultCompactors(request.cores), Math.floor(memoryBytes / BYTES_PER_COMPACTOR));
  const threads = { shards, workers, compactors };
  return request.memory === null ? threads : { ...threads, ...planMemory(request.memory, threads) };
}

function planMemory(request: MemoryRequest, { shards, workers }: ThreadPlan): Partial<MemoryPlan> {
  const { memoryBytes, wholeBytes, memtableArenas, tableIo, replayBytes, follows, ceiling } = request;
  /** Number of threads with shards; 1 if only the main thread has some. */
  const hosts = Math.max(1, Math.min(workers, shards));
  const part = (share: number, count: number, of = memoryBytes): number => Math.floor((of * share) / count);
  const partWithin = (share: number, { min, max }: typeof TABLE_BYTES, count = shards, of = memoryBytes): number =>
    Math.max(min, Math.min(max, part(share, count, of)));
  const blocksShare = tableIo === "direct" ? DIRECT_BLOCKS_SHARE : UNPACKED_BLOCKS_SHARE;
  const memtableBytesMax = Math.min(MEMTABLE_BYTES_MAX, Math.max(MEMTABLE_BYTES_USUAL, replayBytes));
  const plan: MemoryPlan = {
    memtableBytes: Math.min(memtableBytesMax, part(MEMTABLES_SHARE, shards * memtableArenas)),
    blockCacheBytes: Math.min(BLOCK_CACHE_BYTES_MAX, part(blocksShare, hosts)),
    rowCacheBytes: Math.min(ROW_CACHE_BYTES_MAX, part(ROWS_SHARE, 1)),
    logTailBytes: Math.min(LOG_TAIL_BYTES_MAX, part(LOG_TAILS_SHARE, shards)),
    uncommittedBytes: partWithin(UNCOMMITTED_SHARE, UNCOMMITTED_BYTES),
    inflightBytes: partWithin(INFLIGHT_SHARE, INFLIGHT_BYTES),
    tableBytes: partWithin(TABLES_SHARE, TABLE_BYTES),
    stateBytes: Math.min(STATE_BYTES_MAX, part(STATES_SHARE, shards, wholeBytes)),
    vectorBytes: part(VECTORS_SHARE, 1, wholeBytes),
    clientMemoryBytes: partWithin(BUFFERED_REQUESTS_SHARE, CLIENT_MEMORY_BYTES, 1, wholeBytes),
  };
  return Object.fromEntries(follows.map((key) => [key, Math.min(plan[key], ceiling[key] ?? plan[key])]));
}

/**
 * The sizes of the local shard: those of the other shards, within its own shares of the planned memory. If the longest
 * value needs a larger memtable than that, the memtable is flushed before it is full, and its rest stays untouched.
 */
export function planLocalShard({ memory }: ResourceRequest, others: LocalPlan, memtableBytesMin: number): LocalPlan {
  const limitOf = (key: keyof MemoryPlan, share: number): number =>
    memory?.follows.includes(key) === true ? Math.floor(memory.memoryBytes * share) : Number.POSITIVE_INFINITY;
  const filledBytes = limitOf("memtableBytes", LOCAL_MEMTABLES_SHARE / (memory?.memtableArenas ?? 1));
  return {
    memtableBytes: Math.min(others.memtableBytes, Math.max(memtableBytesMin, filledBytes)),
    replayBytes: Math.min(others.replayBytes, filledBytes < memtableBytesMin ? filledBytes : Number.POSITIVE_INFINITY),
    blockCacheBytes: Math.min(others.blockCacheBytes, limitOf("blockCacheBytes", LOCAL_BLOCKS_SHARE)),
  };
}

/** Whether the local shard gets a worker of its own. Without room for a second worker, it joins the first. */
export function hasLocalWorker({ memory }: ResourceRequest): boolean {
  return memory === null || memory.memoryBytes >= 2 * BYTES_PER_WORKER;
}

/** With one or two cores another thread costs more than it helps. With many cores a few threads are enough. */
function defaultCompactors(cores: number): number {
  if (cores <= 2) return 0;
  return Math.max(1, Math.min(COMPACTORS_DEFAULT_MAX, Math.floor(cores / 4)));
}

/** The pool for the results of reads: its share of the planned memory, but at most `clientMemoryBytes`. */
export function poolBytes(settings: {
  readonly requested: ResourceRequest;
  readonly clientMemoryBytes: number;
}): number {
  const plannedBytes = settings.requested.memory?.memoryBytes ?? Number.POSITIVE_INFINITY;
  const sharedBytes = Math.max(plannedBytes - RUNTIME_BYTES, plannedBytes / 2);
  return Math.min(settings.clientMemoryBytes, Math.floor(sharedBytes * POOL_SHARE));
}

/** Beyond this memory for arriving requests, clients wait. */
export function requestBytes({ memory }: ResourceRequest): number {
  return (memory?.memoryBytes ?? Number.POSITIVE_INFINITY) * REQUESTS_SHARE;
}

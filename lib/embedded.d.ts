import { ConnectOptions, Bucket, KeyFor, ScanOptions, Entry, KeyEntry, Database, NameIfJsonChanges, PlainJson, BucketOptions, AsJson, JsonInput, SchemaInput } from './client.js';
export { AbortedError, AlterOptions, AnyOperators, AppendOnlyError, BadCredentialsError, Batch, BatchError, BucketCollections, BucketExistsError, BucketInfo, BucketIntegrity, BucketMoves, BucketQueries, Buckets, CallArgument, CallOptions, CallResult, CancelledError, Codec, Collection, CollectionOptions, CommitOptions, Condition, ConfigError, ConflictError, CorruptionError, CountOptions, CreateOptions, CrossShardError, DamagePlace, DatabaseGrowth, DatabaseIntegrity, DatabaseMessages, DatabaseQueues, DatabaseStatus, DeadlineExceededError, DeadlockError, DeleteOptions, Destination, Difference, DifferenceOptions, DirectoryInUseError, DiskFullError, DuplicateError, Duration, EnvelopeError, ErrorCode, Expiry, FencedError, FieldCondition, FieldPath, FieldType, FilterOptions, FindOptions, ForbiddenError, ForeignDirectoryError, FoundPage, GetOptions, GroupBy, GrowOptions, Growth, GrowthOutcome, GrowthPlan, GrowthProgress, Hash, HistoryGoneError, IndexInfo, IndexOptions, IndexReport, Indexes, InvalidArgumentError, IoError, Job, JobAdds, JobCounts, JobInfo, JobListOptions, JobOptions, JobState, JobWorker, JsonSchema, Key, KeyOptions, KeyVersion, LeaseLostError, Ledger, LedgerBlock, LedgerInfo, LedgerOptions, LedgerRecord, LeftBucket, Level, Lifetime, List, LockOptions, Marked, MemberExistsError, MemberInfo, MemberSet, Message, Metadata, MigrateOptions, Migration, MigrationProgress, MissingFileError, MoveProgress, MoveTarget, NearestOptions, Neighbour, NewerFormatError, NoBucketError, NoIndexError, NoKeyError, NoMemberError, NoQuorumError, NotAFloatError, NotAnIntegerError, NotJsonError, OnlyOperators, Operators, OrderField, OverflowError, OverloadedError, Page, PageOptions, PastBucket, PastTime, PermanentJobError, PlanOptions, PrefixFor, ProtocolError, PublishOptions, PutOptions, Query, Queue, QueueOptions, QuotaExceededError, RateLimitedError, ReadMode, ReadOptions, Retry, ScheduleInfo, ScheduleOptions, SchemaCheckOptions, SchemaError, SchemaIssue, SchemaVersion, SchemaViolation, SchemaViolationError, Schemas, ScoreRange, ScoredMember, SessionGoneError, ShuttingDownError, Snapshot, SnapshotBucket, SnapshotQueries, SnapshotQuery, SortedSet, StandardSchema, StepResult, Stream, StreamEntry, StreamGroup, SubscribeOptions, Subscription, TlsOptions, TooLargeError, TotalPart, Transaction, TransactionBucket, TransactionQueue, TransactionQueues, TransactionScanOptions, TrustOptions, Trusted, Tuple, TuplePart, UnauthenticatedError, UnavailableError, UnknownOutcomeError, Updater, VectorField, VerifyOptions, Version, Versioned, VersionedEntry, VersionsOptions, WaitOptions, WatchArguments, WatchEvent, WatchOptions, WatchTarget, Watcher, Where, WorkOptions, WorkerCloseOptions, WrongTypeError, bytes, connect, decodeTuple, encodeTuple, errorOf, is, json, structured, text, trusted } from './client.js';
export { Head, Proof, ProofError, Trust, VerifiedHead } from './proof.js';

/**
 * All access of a node to the world outside its memory. The real node and the simulator implement the same interface.
 */

/** Writes structured lines for operators; the fields hold plain values. */
interface Logger {
    debug(message: string, fields?: Record<string, unknown>): void;
    info(message: string, fields?: Record<string, unknown>): void;
    warn(message: string, fields?: Record<string, unknown>): void;
    error(message: string, fields?: Record<string, unknown>): void;
    /** Changes the lowest severity that is written. Absent if the log cannot change it. */
    setLevel?(level: string): void;
}

/**
 * The options of `open` and `serve`. They are not derived from the table of settings, so that an editor shows each with
 * its description, and the package's declarations need no other package. The types in settings.ts check them against
 * the table.
 */

/**
 * The options of `open`. New options belong here, because programs may list all of OpenOptions
 * (`Required<OpenOptions>`).
 */
interface DatabaseOptions extends OpenOptions, Pick<ConnectOptions, "heads" | "trust" | "waitingMax"> {
    /**
     * First closes the database that this program has open on the directory, if there is one, after its open calls have
     * finished. Use it with `bun --hot`, which runs the program again in the same process.
     */
    readonly replace?: boolean;
    /**
     * Reads an existing directory without changing it, also after a crash or on a read-only file system. Other readers
     * may have it open, but no writer. Writes reject with FORBIDDEN.
     */
    readonly readOnly?: boolean;
    /**
     * The master key that encrypts the directory: 32 bytes, or the text that `envelopedb keygen` prints. A new directory
     * becomes encrypted; `envelopedb rekey` converts an existing one.
     */
    readonly encryptionKey?: string | Uint8Array;
    /** The integrity of buckets that are created without one (default: "none"). */
    readonly defaultIntegrity?: "none" | "state";
    /** The memory for the hashes of state buckets, per shard. A key takes 124 bytes (default: 1 GiB). */
    readonly stateBytes?: number;
    /** The memory for the graphs of all vector indexes (default: 2 GiB). */
    readonly vectorBytes?: number;
}
/**
 * Apart from `path`, these are settings of a server's storage (docs/reference/settings.md) or of a client. Each states
 * its default in an embedded database.
 */
interface OpenOptions extends Pick<ConnectOptions, "pendingBytesMax" | "pendingMax" | "read" | "timeoutMs"> {
    /** The data directory; it is created if it is missing. ":memory:" uses no files, and the data is lost at `close`. */
    readonly path: string;
    /** Receives log messages, instead of standard error. */
    readonly log?: Logger;
    /** The lowest severity that is logged (default: "warn"). */
    readonly logLevel?: "debug" | "error" | "info" | "silent" | "warn";
    /** The number of shards of a new directory (default: 1). `grow` adds shards later. */
    readonly shards?: number;
    /** The number of threads that host shards. With 0, they run on the thread that calls `open` (default: 0). */
    readonly workers?: number;
    /** The number of threads that flush and compact. With 0, the shards' own threads do that (default: 0). */
    readonly compactors?: number;
    /** The memory budget. It determines the sizes of memtables, block cache and log tail unless they are set. */
    readonly memoryBytes?: number;
    /**
     * When a write is acknowledged, in buckets without their own durability: "sync", "interval:<ms>" or "os" (default:
     * "sync").
     */
    readonly durability?: string;
    /** The longest key (default: 64 KiB). */
    readonly keyBytesMax?: number;
    /** The longest value (default: 16 MiB). */
    readonly valueBytesMax?: number;
    /** The longest time that a request may wait (default: 5,000). */
    readonly requestTimeoutMs?: number;
    /** The limit of log that is not yet on disk, per shard (default: 64 MiB). */
    readonly uncommittedBytes?: number;
    /** The size of the newest log entries that stay in memory, per shard (default: 8 MiB). */
    readonly logTailBytes?: number;
    /** The size of a segment of the log (default: 32 MiB). */
    readonly segmentBytes?: number;
    /** The limit of log that has to be replayed at a start, per shard (default: 256 MiB). */
    readonly replayBytes?: number;
    /**
     * "buffered" writes the log through the page cache. "direct" bypasses it if the file system supports that (default:
     * "buffered").
     */
    readonly logIo?: "buffered" | "direct";
    /** The size of a memtable (default: 64 MiB). */
    readonly memtableBytes?: number;
    /** The number of memtables of a shard (default: 3). */
    readonly memtableArenas?: number;
    /** The age at which a memtable is flushed; 0: no limit (default: 600,000). */
    readonly memtableAgeMs?: number;
    /** The size of a block of a table, before compression (default: 4 KiB). */
    readonly blockBytes?: number;
    /** Size of the bloom filters of tables; 0: none (default: 10). */
    readonly bloomBitsPerKey?: number;
    /** Length of the key prefixes for which tables get a second filter; 0: none (default: 0). */
    readonly prefixFilterBytes?: number;
    /** Compression of the blocks of new tables (default: "none"). */
    readonly compression?: "none" | "zstd";
    /** Level of zstd (default: 1). */
    readonly compressionLevel?: number;
    /**
     * The size of the cache for decompressed blocks, and for all blocks with `tableIo: "direct"`; 0: no cache (default:
     * 64 MiB).
     */
    readonly blockCacheBytes?: number;
    /** When the read of one key verifies its block (default: "always"). The others may return damaged data. */
    readonly blockChecks?: "always" | "first" | "never";
    /**
     * "mmap" maps tables into memory. "direct" bypasses the page cache if the file system supports that (default:
     * "mmap").
     */
    readonly tableIo?: "direct" | "mmap";
    /** "leveled" needs the least space and reads fastest. "tiered" writes the fewest bytes (default: "leveled"). */
    readonly compaction?: "leveled" | "tiered";
    /** The number of runs in level 0 that starts a compaction (default: 4). */
    readonly level0Tables?: number;
    /** Size of the uppermost level in use; each deeper one is ten times as large (default: 256 MiB). */
    readonly levelBytes?: number;
    /** The largest table that a compaction writes (default: 16 MiB). */
    readonly tableBytes?: number;
    /** Compaction backlog of a shard above which its writes are delayed (default: 1 GiB). */
    readonly debtBytes?: number;
    /**
     * Values of at least this length stay in the log, and tables point to them. A length above `valueBytesMax` turns this
     * off, and is assumed in memory and with `compression` (default: 16 KiB).
     */
    readonly separateValueBytes?: number;
    /** A file of separated values is collected when less than this percentage of it is live; 0: never (default: 50). */
    readonly collectBelowPercent?: number;
    /** Memory that caches the locations of recently read separated values, per shard; 0: none (default: 0). */
    readonly hotKeyBytes?: number;
    /** Limit of open snapshots of a shard (default: 1,024). */
    readonly snapshotsMax?: number;
    /** The age at which a snapshot is closed; 0: no limit (default: 600,000). */
    readonly snapshotAgeMs?: number;
    /** Pace at which files are checked for damage, per shard; 0: never (default: 8 MiB). */
    readonly scrubBytesPerSecond?: number;
    /** The least time between two complete checks (default: 24). */
    readonly scrubIntervalHours?: number;
    /** Size of each ring between the caller's thread and a worker (default: 4 MiB). */
    readonly ringBytes?: number;
}
/** The settings of the ports. They have the same defaults as on a server. */
interface ServeOptions {
    /** The `host:port` for Redis clients and for `connect`. Port 0 chooses a free port. */
    readonly client: string;
    /** `host:port` for REST, gRPC and monitoring (default: none). */
    readonly http?: string;
    /** Further host names under which `http` serves data, separated by commas (default: none). */
    readonly httpHosts?: string;
    /** Origins of web pages that may call `http`, separated by commas (default: none). */
    readonly httpCorsOrigins?: string;
    /** Lifetime of a login by cookie (default: 43200000). */
    readonly httpSessionMs?: number;
    /** A user with all rights, created if there is no user yet (default: none). */
    readonly initialUser?: string;
    /** The file whose first line is the password of `initialUser`. */
    readonly initialPasswordFile?: string;
    /**
     * Serve all clients that can reach the ports, even from other machines, while there are no users (default: false).
     */
    readonly insecureOpen?: boolean;
    /** Login timeout (default: 10,000). */
    readonly loginTimeoutMs?: number;
    /** Passwords checked at the same time; each takes a core and 19 MiB for a moment (default: 2). */
    readonly loginChecks?: number;
    /** PEM file with the certificate and its intermediate certificates; read again when it changes. */
    readonly tlsCertificate?: string;
    /** PEM file with the unencrypted key of that certificate. */
    readonly tlsKey?: string;
    /** PEM file with the trusted authorities. */
    readonly tlsAuthority?: string;
    /**
     * TLS 1.3 for clients. With "required", a client must show a certificate signed by `tlsAuthority` (default: "off").
     */
    readonly tlsClient?: "off" | "on" | "required";
    /** TLS 1.3 for HTTP. With "required", a client must show a certificate signed by `tlsAuthority` (default: "off"). */
    readonly tlsHttp?: "off" | "on" | "required";
    /** Operations of clients that take this long enter the slow-operation log; 0: all, -1: none (default: 10,000). */
    readonly slowLogMicros?: number;
    /** The number of entries in the slow-operation log (default: 128). */
    readonly slowLogEntries?: number;
    /** URL of an OpenTelemetry collector for the spans of traced requests (default: none). */
    readonly otlpEndpoint?: string;
    /** The limit of client connections (default: 10,000). */
    readonly connectionsMax?: number;
    /** The limit of unanswered requests of one connection (default: 1,024). */
    readonly requestsInflightMax?: number;
    /**
     * The limit of commands per second for each user without a rate of its own. If there are no users, it applies to each
     * bucket. 0 means no limit (default: 0).
     */
    readonly requestsPerSecond?: number;
    /** Commands above the rate wait. They are refused when their mean wait exceeds this time (default: 1,000). */
    readonly rateDelayMs?: number;
    /** Processor time after which a script is stopped. */
    readonly scriptTimeMs?: number;
    /** How long a slow script may delay other clients. */
    readonly scriptStallMs?: number;
    /** Memory above which a script is stopped. */
    readonly scriptMemoryBytes?: number;
    /** The limit of memory for the requests and unread replies of all connections (default: 512 MiB). */
    readonly clientMemoryBytes?: number;
    /** The limit of arguments of one command. */
    readonly argumentsMax?: number;
    /** The longest command that is typed as a line (default: 64 KiB). */
    readonly lineBytesMax?: number;
    /** The limit of unread replies of one connection (default: 64 MiB). */
    readonly outputBytesMax?: number;
    /** How long unread replies may make no progress; 0: no limit (default: 60,000). */
    readonly outputIdleMs?: number;
    /** How long an incomplete request may make no progress (default: 30,000). */
    readonly frameIdleMs?: number;
    /** The silence of a client after which TCP keepalives probe it (default: 60,000). */
    readonly keepAliveMs?: number;
    /** Size at which the audit log continues in a new file (default: 16 MiB). */
    readonly auditFileBytes?: number;
    /** The number of older files of the audit log that are kept (default: 16). */
    readonly auditFilesKept?: number;
    /** Whether USE of an unknown bucket creates it (default: true). */
    readonly bucketsCreateByUse?: boolean;
    /** The classes of keyspace notifications, as in Redis (default: none). */
    readonly notifyKeyspaceEvents?: string;
    /** The limit of keys that CLIENT TRACKING remembers (default: 1,000,000). */
    readonly trackedKeysMax?: number;
    /** Enables DEBUG (default: false). */
    readonly debugCommands?: boolean;
}

/** The interface of an embedded database, which extends that of the client (client/database.ts). Types only. */

type SyncScanOptions<K = string> = Omit<ScanOptions<K>, "level" | "partition" | "signal" | "timeoutMs" | "versions">;
/**
 * A bucket with synchronous reads. They see every acknowledged write, and throw the errors with which `get` and `scan`
 * reject. They throw INVALID_ARGUMENT if the database has `workers`, if the bucket's schema validates
 * asynchronously, or if it is a quorum bucket.
 */
interface EmbeddedBucket<T, K = string, In = T> extends Bucket<T, K, In> {
    getSync(key: KeyFor<K>): T | undefined;
    /** Reads a page at a time, like `scan`. An unfinished iterator holds no resources in the database. */
    scanSync(options: SyncScanOptions<K> & {
        readonly keysOnly: false;
    }): IterableIterator<Entry<T, K>>;
    scanSync(options: SyncScanOptions<K> & {
        readonly keysOnly: boolean;
    }): IterableIterator<KeyEntry<K>>;
    scanSync(options?: SyncScanOptions<K>): IterableIterator<Entry<T, K>>;
}
/** The addresses of a served database; `http` is null if there is no such port. */
interface ServedAddresses {
    readonly client: string;
    readonly http: string | null;
}
interface BackupOptions {
    /** Saves only these buckets (default: all, with the users and roles). */
    readonly buckets?: readonly string[];
    /** Writes every file again, even if the location has it. */
    readonly full?: boolean;
    readonly signal?: AbortSignal;
    /** Gets the number of keys that have been read so far. */
    readonly onProgress?: (keys: number) => void;
    readonly s3Endpoint?: string;
    readonly s3Region?: string;
    /**
     * Encrypts the backup: 32 bytes, or the text of `envelopedb keygen`. The key of `open` does not apply here. An
     * encrypted database needs this option; null asks for an unencrypted backup.
     */
    readonly encryptionKey?: string | Uint8Array | null;
}
interface BackupInfo {
    /** Selects this backup in `envelopedb restore --backup`. */
    readonly id: string;
    /** The moment that the backup shows. */
    readonly time: Date;
    readonly keys: number;
    /** The size of the keys and values. */
    readonly bytes: number;
    /** The size of the files that the location did not have yet. */
    readonly storedBytes: number;
}
interface EmbeddedDatabase extends Database {
    bucket<T, K = string>(name: NameIfJsonChanges<T>, options?: PlainJson<BucketOptions<T, K>>): EmbeddedBucket<AsJson<T>, K, JsonInput<T>>;
    bucket<T = unknown, K = string, Input = unknown>(name: string, options?: BucketOptions<T, K, Input>): EmbeddedBucket<T, K, SchemaInput<T, Input>>;
    /**
     * Opens ports for Redis clients, for `connect` in other processes, and for HTTP, until `close`. It can be called
     * once. Rejects with CONFIG if an address is in use, or if other machines can reach it while there are no users.
     */
    serve(options: ServeOptions): Promise<ServedAddresses>;
    /**
     * Saves one moment of the database in a directory or at `s3://bucket/prefix`, as `envelopedb backup` does. Other
     * calls continue meanwhile, and `close` waits for it.
     */
    backup(location: string, options?: BackupOptions): Promise<BackupInfo>;
    /**
     * Rewrites all tables, as MERGE does. That frees the space of all deleted, expired and overwritten data that nothing
     * holds. Other calls continue meanwhile, and `close` waits for it.
     */
    compact(): Promise<void>;
}

/** The public types of `salvage`: its options, its summary, and the lines of its report. */
interface SalvageOptions {
    /** The master key of an encrypted directory, as `open` takes it. The new directory gets the same. */
    readonly encryptionKey?: string | Uint8Array;
    /** Whether doubtful keys keep their last readable value. The report names them in either case. */
    readonly keepDoubtful?: boolean;
    /** The file for the report, which must not exist. By default it is the new directory's path with `.report.jsonl`. */
    readonly report?: string;
    /** Called regularly with the number of versions and commands read so far, and the finished share from 0 to 1. */
    readonly onProgress?: (count: number, fraction: number) => void;
}
/**
 * - `lost`: the value of a key is gone.
 * - `range`: keys from `from` up to, and without, `to` may be missing. A null bound is the end of the bucket. If a
 *   whole table may be missing, the keys that are kept may also be outdated.
 * - `doubtful`: a key may be older than its last write, may have been deleted, or was computed from such a key.
 * - `collection`: a collection lacks pages, and is left out.
 * - `transaction`: a transaction over shards may be incomplete.
 * - `ledger`: a ledger ends after its `soundRecords`.
 * - `shard`: a shard lacks the writes after `time`.
 * - `omitted`: a key of one of those writes. Not all of them can be named.
 * - `bucket`, `catalog`, `users`, `index`: a definition is lost or doubtful.
 * - `note`: nothing is lost by this alone.
 */
type SalvageKind = "bucket" | "catalog" | "collection" | "doubtful" | "index" | "ledger" | "lost" | "note" | "omitted" | "range" | "shard" | "transaction" | "users";
/** A line of the report. Keys are text; other bytes are written as `\xff`. */
interface SalvageFinding {
    readonly kind: SalvageKind;
    readonly what: string;
    /** Absent for the keys of quorum buckets. */
    readonly shard?: number | undefined;
    /** The name in the new database. */
    readonly bucket?: string;
    readonly key?: string;
    readonly from?: string | null;
    readonly to?: string | null;
    readonly soundRecords?: number;
    /** In ISO 8601; null if nothing of the shard is left. */
    readonly time?: string | null;
}
interface SalvageSummary {
    /** Whether nothing was lost or doubtful. */
    readonly isComplete: boolean;
    /** The keys in the new database, before its first start ends the transactions that were open. */
    readonly keyCount: number;
    /** The number of lines of each kind in the report. */
    readonly findings: Readonly<Partial<Record<SalvageKind, number>>>;
    /** The path of the report. */
    readonly report: string;
}

/** The package's entry `envelopedb`: a database inside a program on Bun, and the client. */

/**
 * Opens the database in a directory, or creates it. Rejects with DIRECTORY_IN_USE if this or another process has it
 * open, with FOREIGN_DIRECTORY if it belongs to a node of a cluster, with CORRUPTION (and the file and offset) if it is
 * damaged, and with CONFIG for invalid settings or a missing or wrong key.
 */
declare function open(path: DatabaseOptions | string, options?: Omit<DatabaseOptions, "path">): Promise<EmbeddedDatabase>;
declare function open(options: DatabaseOptions | string): Promise<EmbeddedDatabase>;
declare function open(options: DatabaseOptions): Promise<EmbeddedDatabase>;
/**
 * Writes a new database from whatever can still be read in a damaged one, which stays unchanged. The report names what
 * is lost or doubtful. The work blocks the calling thread. Rejects with DIRECTORY_IN_USE if the damaged database is
 * open, with INVALID_ARGUMENT if the new directory is not empty, and with CONFIG for a missing or wrong key.
 */
declare function salvage(oldPath: string, newPath: string, options?: SalvageOptions): Promise<SalvageSummary>;

export { AsJson, Bucket, BucketOptions, ConnectOptions, Database, Entry, JsonInput, KeyEntry, KeyFor, NameIfJsonChanges, PlainJson, ScanOptions, SchemaInput, open, salvage };
export type { BackupInfo, BackupOptions, DatabaseOptions, EmbeddedBucket, EmbeddedDatabase, Logger, OpenOptions, SalvageFinding, SalvageKind, SalvageOptions, SalvageSummary, ServeOptions, ServedAddresses, SyncScanOptions };

import { ConnectOptions, Bucket, Key, ScanOptions, KeyEntry, Entry, Database, BucketOptions } from './client.js';
export { AbortedError, AlterOptions, BadCredentialsError, Batch, BucketExistsError, BucketInfo, Buckets, CallArgument, CallOptions, CallResult, CancelledError, Codec, CommitOptions, Condition, ConfigError, ConflictError, CorruptionError, CountOptions, CreateOptions, CrossShardError, DamagePlace, DatabaseStatus, DeadlineExceededError, DeadlockError, DeleteOptions, Difference, DifferenceOptions, DirectoryInUseError, DiskFullError, Duration, EnvelopeError, ErrorCode, Expiry, FencedError, ForbiddenError, ForeignDirectoryError, HistoryGoneError, InvalidArgumentError, IoError, KeyVersion, LockOptions, MemberExistsError, MemberInfo, Metadata, MissingFileError, NewerFormatError, NoBucketError, NoKeyError, NoMemberError, NoQuorumError, NotAFloatError, NotAnIntegerError, NotJsonError, OverflowError, OverloadedError, PastBucket, PastTime, ProtocolError, PutOptions, QuotaExceededError, RateLimitedError, ReadMode, ReadOptions, Retry, SchemaError, SchemaIssue, SessionGoneError, ShuttingDownError, Snapshot, StandardSchema, StepResult, TlsOptions, ToldVersion, TooLargeError, Transaction, TransactionBucket, TransactionScanOptions, UnauthenticatedError, UnavailableError, UnknownOutcomeError, Updater, Version, VersionCallback, Versioned, VersionedEntry, VersionsOptions, WatchEvent, WatchOptions, WatchTarget, Watcher, Written, bytes, connect, errorOf, json, structured, text } from './client.js';

/** All access of a node to the world outside its memory. The real node and the simulator implement the same interface. */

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
interface DatabaseOptions extends OpenOptions, Pick<ConnectOptions, "waitingMax"> {
    /**
     * First closes the database that this program has open on the directory, if there is one. For `bun --hot`, which runs
     * the program again in the same process. Open calls are finished before.
     */
    readonly replace?: boolean;
}
/**
 * Except `path`, these are settings of a server's storage (docs/reference/settings.md) or of a client, with their
 * defaults here.
 */
interface OpenOptions extends Pick<ConnectOptions, "timeoutMs" | "read" | "pendingMax" | "pendingBytesMax"> {
    /** The data directory; it is created if it is missing. ":memory:" uses no files, and the data is lost at `close`. */
    readonly path: string;
    /** Receives log messages, instead of standard error. */
    readonly log?: Logger;
    /** The lowest severity that is logged (default: "warn"). */
    readonly logLevel?: "debug" | "info" | "warn" | "error" | "silent";
    /** Partitions of the key space, fixed when the directory is made (default: 1). */
    readonly shards?: number;
    /** Threads that host shards; 0: the thread that calls `open` does (default: 0). */
    readonly workers?: number;
    /** Threads that flush and compact; 0: the shards' threads do (default: 0). */
    readonly compactors?: number;
    /** Planned memory. Memtables, block cache and log tail are sized by it unless they are set. */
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
    /** The longest wait of a request (default: 5,000). */
    readonly requestTimeoutMs?: number;
    /** Log that is not yet on disk, per shard (default: 64 MiB). */
    readonly uncommittedBytes?: number;
    /** The newest log entries, which stay in memory, per shard (default: 8 MiB). */
    readonly logTailBytes?: number;
    /** One segment of the log (default: 32 MiB). */
    readonly segmentBytes?: number;
    /** Limit of log that a start has to replay, per shard (default: 256 MiB). */
    readonly replayBytes?: number;
    /**
     * How the log is written: through the page cache, or past it if the file system supports that (default: "buffered").
     */
    readonly logIo?: "buffered" | "direct";
    /** One memtable (default: 64 MiB). */
    readonly memtableBytes?: number;
    /** Memtables of a shard (default: 3). */
    readonly memtableArenas?: number;
    /** The age at which a memtable is flushed; 0: no limit (default: 600,000). */
    readonly memtableAgeMs?: number;
    /** One block of a table, before compression (default: 4 KiB). */
    readonly blockBytes?: number;
    /** Size of the bloom filters of tables; 0: none (default: 10). */
    readonly bloomBitsPerKey?: number;
    /** Length of the key prefixes for which tables get a second filter; 0: none (default: 0). */
    readonly prefixFilterBytes?: number;
    /** Compression of the blocks of new tables (default: "none"). */
    readonly compression?: "none" | "zstd";
    /** Level of zstd (default: 1). */
    readonly compressionLevel?: number;
    /** Cache for unpacked blocks, and for all blocks with `tableIo: "direct"`; 0: none (default: 64 MiB). */
    readonly blockCacheBytes?: number;
    /** When the checksum of a block is verified (default: "first"). */
    readonly blockChecks?: "always" | "first" | "never";
    /** How tables are read: mapped, or past the page cache if the file system supports that (default: "mmap"). */
    readonly tableIo?: "mmap" | "direct";
    /** "leveled": least space, fastest reads; "tiered": fewest bytes written (default: "leveled"). */
    readonly compaction?: "leveled" | "tiered";
    /** Runs in level 0 that start a compaction (default: 4). */
    readonly level0Tables?: number;
    /** Size of the uppermost level in use; each deeper one is ten times as large (default: 256 MiB). */
    readonly levelBytes?: number;
    /** The largest table that a compaction writes (default: 16 MiB). */
    readonly tableBytes?: number;
    /** Compaction backlog of a shard above which its writes are delayed (default: 1 GiB). */
    readonly debtBytes?: number;
    /**
     * Values of at least this length stay in the log, and tables point to them; above `valueBytesMax`: none (default: 1
     * GiB).
     */
    readonly separateValueBytes?: number;
    /** A file of separated values is collected if a smaller part of it is live; 0: never (default: 50). */
    readonly collectBelowPercent?: number;
    /** Memory for the places of recently read separated values, per shard; 0: none (default: 0). */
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
/** Settings of a server's ports, with its defaults. */
interface ServeOptions {
    /** `host:port` for clients of both protocols; port 0: a free one. */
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
    /** PEM file with the key of that certificate, not encrypted. */
    readonly tlsKey?: string;
    /** PEM file with the trusted authorities. */
    readonly tlsAuthority?: string;
    /** TLS 1.3 for clients; "required": with a certificate of `tlsAuthority` (default: "off"). */
    readonly tlsClient?: "off" | "on" | "required";
    /** TLS 1.3 for HTTP; "required": with a certificate of `tlsAuthority` (default: "off"). */
    readonly tlsHttp?: "off" | "on" | "required";
    /** Operations of clients that take this long enter the slow-operation log; 0: all, -1: none (default: 10,000). */
    readonly slowLogMicros?: number;
    /** Slow operations that are kept (default: 128). */
    readonly slowLogEntries?: number;
    /** URL of an OpenTelemetry collector for the spans of traced requests (default: none). */
    readonly otlpEndpoint?: string;
    /** Client connections (default: 10,000). */
    readonly connectionsMax?: number;
    /** Unanswered requests of one connection (default: 1,024). */
    readonly requestsInflightMax?: number;
    /**
     * Commands per second of a user, or of a bucket if there are no users, without its own rate; 0: no limit (default:
     * 0).
     */
    readonly requestsPerSecond?: number;
    /** Limit of the mean wait of commands above the rate; more are refused (default: 1,000). */
    readonly rateDelayMs?: number;
    /** Running time after which a script is stopped. */
    readonly scriptTimeMs?: number;
    /** How long a slow script may delay other clients. */
    readonly scriptStallMs?: number;
    /** Memory above which a script is stopped. */
    readonly scriptMemoryBytes?: number;
    /** Requests and unread replies of all connections in total (default: 512 MiB). */
    readonly clientMemoryBytes?: number;
    /** Arguments of one command. */
    readonly argumentsMax?: number;
    /** A command typed as a line (default: 64 KiB). */
    readonly lineBytesMax?: number;
    /** Unread replies of one connection (default: 64 MiB). */
    readonly outputBytesMax?: number;
    /** How long unread replies may make no progress; 0: no limit (default: 60,000). */
    readonly outputIdleMs?: number;
    /** How long an incomplete request may make no progress (default: 30,000). */
    readonly frameIdleMs?: number;
    /** Size at which the audit log continues in a new file (default: 16 MiB). */
    readonly auditFileBytes?: number;
    /** Older files of the audit log that are kept (default: 16). */
    readonly auditFilesKept?: number;
    /** USE of an unknown bucket creates it (default: true). */
    readonly bucketsCreateByUse?: boolean;
    /** The classes of keyspace notifications, as in Redis (default: none). */
    readonly notifyKeyspaceEvents?: string;
    /** Keys that CLIENT TRACKING remembers (default: 1,000,000). */
    readonly trackedKeysMax?: number;
    /** Enables DEBUG (default: false). */
    readonly debugCommands?: boolean;
}

/** What a database inside the process offers beyond the client's interface (client/database.ts). Types only. */

type SyncScanOptions = Omit<ScanOptions, "versions" | "timeoutMs" | "signal">;
/**
 * The synchronous reads see every acknowledged write, and throw what `get` and `scan` reject with. INVALID_ARGUMENT if the
 * database has `workers`, or if the bucket's schema validates asynchronously.
 */
interface EmbeddedBucket<T> extends Bucket<T> {
    getSync(key: Key): T | undefined;
    /** Reads a page at a time, like `scan`. An unfinished iterator holds nothing in the database. */
    scanSync(options: SyncScanOptions & {
        readonly keysOnly: true;
    }): IterableIterator<KeyEntry>;
    scanSync(options?: SyncScanOptions & {
        readonly keysOnly?: false;
    }): IterableIterator<Entry<T>>;
}
/** The addresses of a served database; `http` is null if there is no such port. */
interface ServedAddresses {
    readonly client: string;
    readonly http: string | null;
}
interface EmbeddedDatabase extends Database {
    bucket<T = unknown>(name: string, options?: BucketOptions<T>): EmbeddedBucket<T>;
    /**
     * Opens ports for Redis clients, for `connect` in other processes, and for HTTP, until `close`. Can be called once. CONFIG if
     * an address is in use, or can be reached from other machines while there are no users.
     */
    serve(options: ServeOptions): Promise<ServedAddresses>;
}

/**
 * Opens the database of a directory, or creates it. DIRECTORY_IN_USE if this or another process has it open; FOREIGN_DIRECTORY if
 * it belongs to a node of a cluster; CORRUPTION, with file and offset; CONFIG.
 */
declare function open(options: DatabaseOptions): Promise<EmbeddedDatabase>;

export { Bucket, BucketOptions, ConnectOptions, Database, Entry, Key, KeyEntry, ScanOptions, open };
export type { DatabaseOptions, EmbeddedBucket, EmbeddedDatabase, Logger, OpenOptions, ServeOptions, ServedAddresses, SyncScanOptions };

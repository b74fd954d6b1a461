/**
 * The options of `open` and `serve`. They are not derived from the table of settings, so that an editor shows each with
 * its description, and the package's declarations need no other package. The types in settings.ts check them against
 * the table.
 */
import type { ConnectOptions } from "../client/settings.ts";
import type { Logger } from "../env/environment.ts";

/**
 * The options of `open`. New options belong here, because programs may list all of OpenOptions
 * (`Required<OpenOptions>`).
 */
export interface DatabaseOptions extends OpenOptions, Pick<ConnectOptions, "waitingMax" | "trust" | "heads"> {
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
export interface OpenOptions extends Pick<ConnectOptions, "timeoutMs" | "read" | "pendingMax" | "pendingBytesMax"> {
  /** The data directory; it is created if it is missing. ":memory:" uses no files, and the data is lost at `close`. */
  readonly path: string;
  /** Receives log messages, instead of standard error. */
  readonly log?: Logger;
  /** The lowest severity that is logged (default: "warn"). */
  readonly logLevel?: "debug" | "info" | "warn" | "error" | "silent";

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
  readonly tableIo?: "mmap" | "direct";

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
export interface ServeOptions {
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

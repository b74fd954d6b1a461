/** The options of `connect` and their defaults. */
import { TIMER_MS_MAX } from "../core/text/units.ts";
import type { ReadMode } from "./database.ts";
import { InvalidArgumentError } from "./errors.ts";

export interface TlsOptions {
  /** PEM of the trusted authorities; default: those of the system. */
  readonly ca?: string;
  /** PEM of the client's own certificate and key, if the server requires one. */
  readonly cert?: string;
  readonly key?: string;
  /** The name that the server's certificate must contain; default: the host of the address. */
  readonly serverName?: string;
}

export interface ConnectOptions {
  /** `host:port` of some nodes. The client learns the others from them. */
  readonly nodes: readonly string[];
  readonly user?: string;
  readonly password?: string;
  /** Replaces user and password. A function is called for each new connection. */
  readonly token?: string | (() => Promise<string>);
  readonly tls?: TlsOptions;
  /** Identifies this client in the nodes' lists of connections. */
  readonly clientName?: string;
  /** Default timeout of a call. */
  readonly timeoutMs?: number;
  /** Timeout for connecting to a node, including its greeting. */
  readonly connectTimeoutMs?: number;
  /** A connection is closed if nothing has arrived for this long while answers are due. */
  readonly silenceMs?: number;
  readonly connectionsPerNode?: number;
  /** Compress large requests and replies if both sides support it. */
  readonly compress?: boolean;
  /** How reads are answered, unless the bucket or the call sets it. */
  readonly read?: ReadMode;
  /**
   * Execute each write once, even if it must be sent several times. Otherwise a write whose connection is lost is not repeated
   * but rejected with UNKNOWN_OUTCOME.
   */
  readonly exactlyOnce?: boolean;
  /** How long the cluster remembers the writes of a silent client. */
  readonly sessionTtlMs?: number;
  /** Limit of open calls, and of the bytes of their keys and values. Further calls wait. */
  readonly pendingMax?: number;
  readonly pendingBytesMax?: number;
  /**
   * Limit of waiting calls; more are refused with OVERLOADED. 0: no call waits, which is the default if `pendingMax` or
   * `pendingBytesMax` is set.
   */
  readonly waitingMax?: number;
}

export type Settings = Required<Omit<ConnectOptions, "user" | "password" | "token" | "tls">> &
  Pick<ConnectOptions, "user" | "password" | "token" | "tls">;

const DEFAULTS = {
  clientName: "envelopedb-client",
  timeoutMs: 10_000,
  connectTimeoutMs: 5_000,
  silenceMs: 3_000,
  connectionsPerNode: 1,
  compress: false,
  read: "linearizable",
  exactlyOnce: true,
  sessionTtlMs: 120_000,
  pendingMax: 16_384,
  pendingBytesMax: 64 * 1024 * 1024,
  waitingMax: 131_072,
} as const;

/** INVALID_ARGUMENT for invalid options. */
export function settingsOf(options: ConnectOptions): Settings {
  const hasOwnLimit = options.pendingMax !== undefined || options.pendingBytesMax !== undefined;
  const settings: Settings = { ...DEFAULTS, ...(hasOwnLimit ? { waitingMax: 0 } : {}), ...options };
  if (settings.nodes.length === 0) throw new InvalidArgumentError("at least one node is needed");
  if (settings.token !== undefined && settings.user !== undefined) {
    throw new InvalidArgumentError("either a token or a user, not both");
  }
  if ((settings.user === undefined) !== (settings.password === undefined)) {
    throw new InvalidArgumentError("a user needs a password, and a password a user");
  }
  const counts = ["timeoutMs", "connectTimeoutMs", "silenceMs", "connectionsPerNode", "sessionTtlMs"] as const;
  for (const name of [...counts, "pendingMax", "pendingBytesMax"] as const) {
    const value = settings[name];
    if (!Number.isSafeInteger(value) || value < 1) throw new InvalidArgumentError(`${name} is a whole number from 1`);
  }
  if (!Number.isSafeInteger(settings.waitingMax) || settings.waitingMax < 0) {
    throw new InvalidArgumentError("waitingMax is a whole number from 0");
  }
  for (const name of ["timeoutMs", "connectTimeoutMs", "silenceMs"] as const) refuseEndless(name, settings[name]);
  return settings;
}

/** INVALID_ARGUMENT for a time beyond the longest timer, which would fire at once. */
export function refuseEndless(name: string, ms: number): void {
  if (typeof ms === "number" && ms >= 0 && ms <= TIMER_MS_MAX) return;
  throw new InvalidArgumentError(`${name} is ${ms}; it must be from 0 to ${TIMER_MS_MAX} (24 days)`);
}

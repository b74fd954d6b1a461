/** The options of `connect` and their defaults. */
import { captured } from "./captured.ts";
import { TIMER_MS_MAX } from "../core/text/units.ts";
import type { ReadMode, TrustOptions } from "./database.ts";
import { InvalidArgumentError } from "./errors.ts";
import { type TrustState, trustStateOf } from "./integrity/trust.ts";

export interface TlsOptions {
  /** The trusted certificate authorities, as PEM (default: those of the system). */
  readonly ca?: string;
  /** The client's own certificate and key, as PEM, if the server requires one. */
  readonly cert?: string;
  readonly key?: string;
  /** The name that the server's certificate must contain; default: the host of the address. */
  readonly serverName?: string;
}

export interface ConnectOptions extends TrustOptions {
  /** The `host:port` of one or more nodes. The client learns the others from them. */
  readonly nodes: readonly string[];
  readonly user?: string;
  readonly password?: string;
  /** A token to log in with, instead of a user and password. A function is called for each new connection. */
  readonly token?: string | (() => Promise<string>);
  readonly tls?: TlsOptions;
  /** Identifies this client in the nodes' lists of connections. */
  readonly clientName?: string;
  /** The default timeout of a call. */
  readonly timeoutMs?: number;
  /** Timeout for connecting to a node, including its greeting. */
  readonly connectTimeoutMs?: number;
  /** A connection is closed if it receives nothing for this long while requests are open. */
  readonly silenceMs?: number;
  readonly connectionsPerNode?: number;
  /** Compresses large requests and replies if both sides support it. */
  readonly compress?: boolean;
  /** The consistency of reads, unless the bucket or the call sets another. */
  readonly read?: ReadMode;
  /**
   * Executes each write exactly once, even if it must be sent several times. If this is off, a write whose connection
   * is lost is not repeated, and rejects with UNKNOWN_OUTCOME.
   */
  readonly exactlyOnce?: boolean;
  /** How long the cluster remembers the writes of an idle client, so that it can recognize their retries. */
  readonly sessionTtlMs?: number;
  /** The limits of open calls, and of the bytes of their keys and values. Further calls wait. */
  readonly pendingMax?: number;
  readonly pendingBytesMax?: number;
  /**
   * The limit of waiting calls. Further calls reject with OVERLOADED. With 0 no call waits; that is the default if
   * `pendingMax` or `pendingBytesMax` is set.
   */
  readonly waitingMax?: number;
}

export type Settings = Required<Omit<ConnectOptions, "user" | "password" | "token" | "tls" | keyof TrustOptions>> &
  Pick<ConnectOptions, "user" | "password" | "token" | "tls"> & { readonly trust: TrustState };

export const DEFAULTS = {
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

/** Throws INVALID_ARGUMENT for invalid options. */
export function settingsOf(options: ConnectOptions): Settings {
  const hasOwnLimit = options.pendingMax !== undefined || options.pendingBytesMax !== undefined;
  const trust = trustStateOf(options);
  const given = captured({ ...options });
  const settings: Settings = { ...DEFAULTS, ...(hasOwnLimit ? { waitingMax: 0 } : {}), ...given, trust };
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

/** Throws INVALID_ARGUMENT for a time beyond the longest timer, which would fire at once. */
export function refuseEndless(name: string, ms: number): void {
  if (typeof ms === "number" && ms >= 0 && ms <= TIMER_MS_MAX) return;
  throw new InvalidArgumentError(`${name} is ${ms}; it must be from 0 to ${TIMER_MS_MAX} (24 days)`);
}

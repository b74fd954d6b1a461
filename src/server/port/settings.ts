/** The settings of the client port. Requests beyond a limit are refused; limits never grow. */
import type { RespLimits } from "../../wire/resp-frame.ts";

export interface ClientPortSettings {
  readonly keyBytesMax: number;
  /** Also the longest single argument of any command. */
  readonly valueBytesMax: number;
  readonly argumentsMax: number;
  /** Longest typed command, and longest line of the protocol. */
  readonly lineBytesMax: number;
  /** Unread replies of a connection at which it is closed. Long before, it is not read any more. */
  readonly outputBytesMax: number;
  /** How long unread replies may stay without progress; 0: for ever. */
  readonly outputIdleMs: number;
  /** Requests and replies of all connections together. Beyond it the largest connections are closed. */
  readonly clientMemoryBytes: number;
  /** Commands per second of a tenant (turn-shares.ts) without its own rate; 0: no limit. */
  readonly requestsPerSecond: number;
  /** Longest average delay of commands beyond the rate; more are refused. */
  readonly rateDelayMs: number;
  /** Running time after which a script is stopped. */
  readonly scriptTimeMs: number;
  /** How long a slow script may delay other clients. */
  readonly scriptStallMs: number;
  /** Memory above which a script is stopped. */
  readonly scriptMemoryBytes: number;
  /** Unanswered commands of one connection. */
  readonly requestsInflightMax: number;
  readonly connectionsMax: number;
  /** How long a request may stay incomplete without progress. */
  readonly frameIdleMs: number;
  /** Longest time until a client has logged in. */
  readonly loginTimeoutMs: number;
  /** Whether USE of an unknown bucket creates it. */
  readonly bucketsCreateByUse: boolean;
  /** The classes of keyspace notifications (messages/keyspace-flags.ts). */
  readonly notifyKeyspaceEvents: string;
  /** Keys that CLIENT TRACKING remembers; 0: only their memory is limited. */
  readonly trackedKeysMax: number;
  /** Whether DEBUG is enabled. */
  readonly debugCommands: boolean;
  /** The version of EnvelopeDB in INFO and HELLO. */
  readonly version: string;
}

const OUTPUT_PAUSE_BYTES = 4 * 1024 * 1024;
/** Share of the memory of all clients that one client may send ahead without reading its replies. */
const AHEAD_SHARE = 1 / 8;
/** Size of a request, in values of the largest size. */
const FRAME_VALUES = 4;

/** Size of unread replies at which the requests of a connection wait. */
export function outputPauseBytes(settings: ClientPortSettings): number {
  return Math.min(OUTPUT_PAUSE_BYTES, outputWorthBytesMax(settings));
}

/** The same while `keptBytes` of requests wait: short replies take less memory than their long requests. */
export function outputBytesBeside(keptBytes: number, settings: ClientPortSettings): number {
  return Math.min(keptBytes / 2, outputWorthBytesMax(settings));
}

/** Leaves room for operations under way. */
function outputWorthBytesMax({ outputBytesMax }: ClientPortSettings): number {
  return outputBytesMax / 4;
}

export function requestsAheadBytes({ clientMemoryBytes }: ClientPortSettings): number {
  return clientMemoryBytes * AHEAD_SHARE;
}

export function respLimits(settings: ClientPortSettings): RespLimits {
  return {
    valueBytesMax: settings.valueBytesMax,
    argumentsMax: settings.argumentsMax,
    lineBytesMax: settings.lineBytesMax,
    frameBytesMax: settings.valueBytesMax * FRAME_VALUES,
  };
}

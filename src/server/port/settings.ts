/** The settings of the client port. Requests beyond a limit are refused; limits never grow. */
import type { ParsedSettings } from "../../core/settings/setting-table.ts";
import type { RespLimits } from "../../wire/resp-frame.ts";

/** `version` is the version of EnvelopeDB that INFO and HELLO show. */
export type ClientPortSettings = Omit<ParsedSettings, "cores" | "memoryBytes"> & { readonly version: string };

const OUTPUT_PAUSE_BYTES = 4 * 1024 * 1024;
/** Share of the memory of all clients that one client may send ahead without reading its replies. */
const AHEAD_SHARE = 1 / 8;
/** Share of that memory beyond which requests wait unread. */
const ARRIVING_SHARE = 1 / 4;
/** Size of a request, in values of the largest size. */
const FRAME_VALUES = 4;

/** Size of unread replies at which the requests of a connection wait. */
export function outputPauseBytes(settings: ClientPortSettings): number {
  return Math.min(OUTPUT_PAUSE_BYTES, outputWorthBytesMax(settings));
}

/** The pause limit while `keptBytes` of requests wait. Short replies take less memory than their long requests. */
export function outputBytesBeside(keptBytes: number, settings: ClientPortSettings): number {
  return Math.min(keptBytes / 2, outputWorthBytesMax(settings));
}

/** Leaves room for operations under way. */
export function outputWorthBytesMax({ outputBytesMax }: ClientPortSettings): number {
  return outputBytesMax / 4;
}

/** What the node's plan leaves for arriving requests, and the share of that which the governor permits at present. */
export interface IntakeLimit {
  readonly bytesMax: number;
  readonly share: number;
}

/** A request under way is copied to the log, the shard and the followers, so these get less room. */
export function intakeRoom(
  { clientMemoryBytes }: ClientPortSettings,
  { bytesMax }: IntakeLimit,
): { readonly arrivingBytes: number; readonly underwayBytes: number } {
  const arrivingBytes = Math.min(bytesMax, clientMemoryBytes * ARRIVING_SHARE);
  return { arrivingBytes, underwayBytes: arrivingBytes / 2 };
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

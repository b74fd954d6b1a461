/**
 * The settings that were changed for the whole cluster: one entry of the catalog, under `cluster-settings` in the
 * system bucket of shard 0. The command `changeSettings` has the same form, with revision 0, and with nil for a setting
 * that is reset.
 *
 *   MessagePack [revision, [[name, text], …]]
 *
 * Names and texts are not interpreted here, so replicas of different releases store the same.
 */
import { encode } from "@msgpack/msgpack";
import { EnvelopeError } from "../../core/errors.ts";
import { decodePack } from "../decode-pack.ts";

export const SETTINGS_KEY = "cluster-settings";
export const SETTINGS_BYTES_MAX = 4096;

/** The values as text, by name. Null resets a setting to the value that the node was started with. */
export type SettingChanges = ReadonlyMap<string, string | null>;

export interface SettingsRecord {
  readonly revision: number;
  readonly values: SettingChanges;
}

export const NO_SETTINGS: SettingsRecord = { revision: 0, values: new Map() };

export function encodeSettings({ revision, values }: SettingsRecord): Uint8Array {
  return encode([revision, [...values]]);
}

/** Null if the bytes are invalid. */
export function decodeSettings(bytes: Uint8Array): SettingsRecord | null {
  try {
    const fields = decodePack(bytes, "settings");
    const [revision, pairs] = Array.isArray(fields) ? fields : [];
    const isValid = Number.isSafeInteger(revision) && Array.isArray(pairs) && pairs.every(isPair);
    return isValid ? { revision, values: new Map(pairs) } : null;
  } catch (cause) {
    if (cause instanceof EnvelopeError) return null;
    throw cause;
  }
}

function isPair(pair: unknown): pair is [string, string | null] {
  return Array.isArray(pair) && typeof pair[0] === "string" && (pair[1] === null || typeof pair[1] === "string");
}

/** Merges changes into the settings of the cluster (record/system/cluster-settings-format.ts). Shard thread. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { errorResult, type Result } from "../../record/result.ts";
import {
  decodeSettings,
  encodeSettings,
  NO_SETTINGS,
  SETTINGS_BYTES_MAX,
  SETTINGS_KEY,
} from "../../record/system/cluster-settings-format.ts";
import { noCatalog } from "./apply-catalog.ts";
import type { CommandContext } from "../command-context.ts";

const KEY = utf8(SETTINGS_KEY);

export function applyChangeSettings(context: CommandContext): Result | null {
  if (!context.hasCatalog) return noCatalog();
  const changes = decodeSettings(context.command.value());
  if (changes === null) return errorResult("INVALID_ARGUMENT", "these are no settings");
  const stored = context.systemValue(KEY);
  const before = (stored === null ? null : decodeSettings(stored)) ?? NO_SETTINGS;
  const values = new Map(before.values);
  for (const [name, text] of changes.values) {
    if (text === null) values.delete(name);
    else values.set(name, text);
  }
  const bytes = encodeSettings({ revision: before.revision + 1, values });
  if (bytes.length > SETTINGS_BYTES_MAX) return errorResult("TOO_LARGE", "the changed settings are too long");
  if (!context.hasRoom(KEY.length + bytes.length, 1)) return null;
  context.setSystem(KEY, bytes);
  return { kind: "bytes", bytes };
}

/** The settings of a node on this machine: from flags, environment and file, within its cores and its memory limit. */
import { existsSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { isAddress } from "../core/address.ts";
import { EnvelopeError } from "../core/errors.ts";
import { isSetting, SETTINGS } from "../core/settings/setting-table.ts";
import { FILE } from "../core/settings/setting-types.ts";
import { memoryLimit } from "../env/system-figures.ts";
import { lineNote, readToml, type SettingsFile } from "../node/config-file.ts";
import { type NodeSettings, parseSetting, resolveSettings } from "../node/config.ts";
import { homePath, printWarning, type Warn } from "./surroundings.ts";

const IDENTITY_FILE = "node.meta";

export interface GivenSettings {
  /** Settings from the command line, by name. The members of a local cluster may also have `memoryShares`. */
  readonly flags: Readonly<Record<string, string | undefined>>;
  readonly configFile: string | null;
}

export function hasDatabase(directory: string): boolean {
  return existsSync(join(directory, IDENTITY_FILE));
}

/** Throws CONFIG. */
export function settingsOf({ flags, configFile }: GivenSettings, warn: Warn = printWarning): NodeSettings {
  const file = configFile === null ? null : readFile(homePath(configFile, "", warn));
  const stray = file === null ? null : settingBelowPeers(file);
  let settings: NodeSettings;
  try {
    const memoryShares = Number(flags["memoryShares"] ?? 1);
    const machine = { cores: availableParallelism(), memoryLimit: memoryLimit(), memoryShares };
    settings = resolveSettings({ flags, environment: process.env, file, ...machine });
  } catch (cause) {
    if (stray === null || !(cause instanceof EnvelopeError)) throw cause;
    throw new EnvelopeError("CONFIG", `${stray.message}. As it is, ${cause.message}`);
  }
  const data = homePath(settings.data, IDENTITY_FILE, warn);
  if (stray !== null && stray.name !== settings.id) {
    // An existing cluster may have a member of this name.
    const isMember = settings.peers.some(({ name }) => name === stray.name);
    if (isMember && !hasDatabase(data)) throw new EnvelopeError("CONFIG", stray.message);
    warn(stray.message);
  }
  const files = Object.entries(settings)
    .filter(([name, path]) => isSetting(name) && SETTINGS[name].type === FILE && path !== undefined)
    .map(([name, path]) => [name, homePath(String(path), "", warn)]);
  return { ...settings, ...Object.fromEntries(files), data };
}

/** In TOML every line below `[peers]` belongs to that table, so a setting there would become a member. */
function settingBelowPeers(file: SettingsFile): { readonly name: string; readonly message: string } | null {
  const { peers } = readToml(file);
  for (const [name, value] of Object.entries(typeof peers === "object" ? (peers ?? {}) : {})) {
    if (!isSetting(name)) continue;
    // An address is no likely value of these settings, so they name members.
    const isMember = isAddress(String(value)) && (name === "data" || "problem" in parseSetting(name, String(value)));
    if (isMember) continue;
    return { name, message: `${name} is a setting and belongs above [peers] in ${file.path}${lineNote(file, name)}` };
  }
  return null;
}

function readFile(path: string): SettingsFile {
  try {
    return { path, text: readFileSync(path, "utf8") };
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `settings file ${path} cannot be read: ${(cause as Error).message}`);
  }
}

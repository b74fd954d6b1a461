/**
 * The file in the data directory with the settings that were changed on this node while it ran. It is replaced as a
 * whole.
 *
 *   { "logLevel": { "value": "debug", "startValue": "info" } }
 *
 * It is plain JSON without a checksum, because operators may edit or delete it while the node is stopped. Main thread.
 */
import { join } from "node:path";
import { z } from "zod";
import { text, utf8 } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { Disk } from "../env/disk.ts";
import { replaceFile } from "../log/replace-file.ts";

const FILE = "settings.json";
const CONTENT = z.record(z.string(), z.object({ value: z.string(), startValue: z.string() }));

/** By name. `startValue`: what flags, environment and settings file said when it was changed. */
export type ChangedSettings = ReadonlyMap<string, { readonly value: string; readonly startValue: string }>;

/** Throws CONFIG, IO. */
export function readChangedSettings(disk: Disk, directory: string): ChangedSettings {
  const path = join(directory, FILE);
  if (!disk.exists(path)) return new Map();
  try {
    return new Map(Object.entries(CONTENT.parse(JSON.parse(text(disk.readWhole(path))))));
  } catch (cause) {
    if (!(cause instanceof SyntaxError || cause instanceof z.ZodError)) throw cause;
    throw new EnvelopeError(
      "CONFIG",
      `${path} is damaged; delete it to start without the settings that were changed at run time`,
    );
  }
}

/** Throws DISKFULL, IO. */
export function writeChangedSettings(disk: Disk, directory: string, changed: ChangedSettings): void {
  const content = `${JSON.stringify(Object.fromEntries(changed), null, 2)}\n`;
  replaceFile(disk, directory, join(directory, FILE), utf8(content));
}

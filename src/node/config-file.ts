/** The TOML file of settings, and the lines for messages about it. */
import { EnvelopeError } from "../core/errors.ts";

export interface SettingsFile {
  readonly path: string;
  readonly text: string;
}

/** Throws CONFIG. */
export function readToml({ path, text }: SettingsFile): Record<string, unknown> {
  const fault = faultOf(text);
  if (fault === null) return Bun.TOML.parse(text) as Record<string, unknown>;
  // Bun's parser names no place, so a bisection finds the shortest beginning of the text that has the same fault.
  const lines = text.split("\n");
  let [sound, faulty] = [0, lines.length];
  while (faulty - sound > 1) {
    const middle = (sound + faulty) >> 1;
    if (faultOf(`${lines.slice(0, middle).join("\n")}\n`) === fault) faulty = middle;
    else sound = middle;
  }
  throw new EnvelopeError("CONFIG", `${path} is not TOML: line ${faulty}: ${fault}`);
}

/** " (line 3)" for the first line that defines the key. Empty if none is found. */
export function lineNote({ text }: SettingsFile, key: string): string {
  const index = text.split("\n").findIndex((line) => /^[\s["']*([\w-]+)["']?\s*[=.\]]/.exec(line)?.[1] === key);
  return index < 0 ? "" : ` (line ${index + 1})`;
}

function faultOf(text: string): string | null {
  try {
    Bun.TOML.parse(text);
    return null;
  } catch (cause) {
    return (cause as Error).message;
  }
}

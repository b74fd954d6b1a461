/**
 * Writes the tuner's verdicts into a TOML file. Each goes to the top, as a comment and, if the value changes, a
 * setting. The line that it replaces stays as a comment. The file is replaced in one step, and only if the new text
 * differs in exactly these settings.
 */
import {
  chmodSync,
  chownSync,
  existsSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { EnvelopeError } from "../../core/errors.ts";
import type { Verdict } from "./verdict.ts";

/** Throws CONFIG and leaves the file as it was. */
export function writeVerdicts(given: string, verdicts: ReadonlyMap<string, Verdict>): void {
  const path = existsSync(given) ? realpathSync(given) : given;
  const temporary = `${path}.${crypto.randomUUID()}.tmp`;
  try {
    const old = statSync(path, { throwIfNoEntry: false });
    const text = withVerdicts(old === undefined ? "" : readFileSync(path, "utf8"), verdicts);
    writeFileSync(temporary, text, { mode: old === undefined ? 0o666 : 0o600, flush: true });
    if (old !== undefined) {
      chownSync(temporary, old.uid, old.gid);
      chmodSync(temporary, old.mode);
    }
    renameSync(temporary, path);
  } catch (cause) {
    rmSync(temporary, { force: true });
    throw new EnvelopeError("CONFIG", `${given} is unchanged: ${(cause as Error).message}`);
  }
}

function withVerdicts(text: string, verdicts: ReadonlyMap<string, Verdict>): string {
  const expected: Record<string, unknown> = { ...Bun.TOML.parse(text) };
  let rest = text.replace(/^\uFEFF/, "");
  let top = "";
  for (const [name, { better, reason }] of verdicts) {
    rest = rest.replace(new RegExp(`^# tune, ${name}: .*\\r?\\n`, "m"), "");
    top += `# tune, ${name}: ${reason}\n`;
    if (better === null) continue;
    if (name in expected)
      rest = rest.replace(new RegExp(`^[ \\t]*["']?${name}["']?[ \\t]*=`, "m"), "# before tune: $&");
    top += `${name} = ${JSON.stringify(better)}\n`;
    expected[name] = better;
  }
  if (!Bun.deepEquals(Bun.TOML.parse(top + rest), expected)) throw new Error("it cannot be edited line by line");
  return top + rest;
}

/** The systems and versions of Bun on which the database cannot run. The client has no such limits. */
import packageJson from "../../package.json" with { type: "json" };
import { EnvelopeError } from "../core/errors.ts";

const BUN_VERSION_MIN = packageJson.engines.bun.replace(">=", "");

/** Throws CONFIG on Windows, where Bun can neither map a file nor sync a directory. */
export function requireDataDirectories(): void {
  if (process.platform !== "win32") return;
  const advice = 'run EnvelopeDB in WSL (the Windows Subsystem for Linux). The client and ":memory:" need no directory';
  throw new EnvelopeError("CONFIG", `data directories do not work on Windows; ${advice}`);
}

/** Why this version of Bun is too old; null if it is not. */
export function outdatedBun(): string | null {
  if (Bun.semver.order(Bun.version.replace(/-.*/, ""), BUN_VERSION_MIN) >= 0) return null;
  return `EnvelopeDB needs Bun ${BUN_VERSION_MIN} or later, but this is Bun ${Bun.version}; run \`bun upgrade\``;
}

/** Throws CONFIG if a node cannot run here. */
export function requireNodePlatform(): void {
  requireDataDirectories();
  const why = outdatedBun();
  if (why !== null) throw new EnvelopeError("CONFIG", why);
}

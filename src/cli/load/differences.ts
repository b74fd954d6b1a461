/**
 * Compares keys with what a server has stored, for `--verify`: the value byte for byte, and the expiry within a second.
 */
import type { Reply } from "../resp/reply.ts";
import { replyText } from "../resp/reply.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import type { KeyWrite } from "../export/key-entry.ts";
import type { KeyLink } from "./key-link.ts";

const EXPIRY_SLACK_MS = 1_000;
const NO_EXPIRY = -1;
const NO_KEY = -2;

/** For each key, how the server's entry differs from it, or null. */
export async function differences(link: KeyLink, round: readonly KeyWrite[]): Promise<(string | null)[]> {
  const ask = (...commands: string[]): Promise<readonly Reply[]> =>
    link.read(commands.flatMap((command) => round.map(({ key }) => [command, key])));
  const replies = await ask("GET", "PEXPIRETIME");
  // Redis before 7.0 only tells the time that is left.
  const isRelative = replies.at(-1)?.kind === "error";
  const expiries = isRelative ? await ask("PTTL") : replies.slice(round.length);
  const since = isRelative ? Date.now() : 0;
  return round.map((entry, i) => difference(entry, replies[i]!, expiries[i]!, since));
}

function difference(entry: KeyWrite, stored: Reply, expiry: Reply, since: number): string | null {
  const { value, expiryMs, expirySlackMs = 0 } = entry;
  for (const reply of [stored, expiry]) if (reply.kind === "error") return `${reply.code} ${reply.message}`;
  const slackMs = EXPIRY_SLACK_MS + expirySlackMs;
  const ms = Number(replyText(expiry));
  if (stored.kind !== "bytes" || ms === NO_KEY) {
    return expiryMs !== 0 && expiryMs <= Date.now() + EXPIRY_SLACK_MS ? null : "missing";
  }
  if (value === null || !equalBytes(stored.bytes, value)) return "different";
  const storedMs = ms === NO_EXPIRY ? 0 : since + ms;
  const isSame = storedMs === 0 || expiryMs === 0 ? storedMs === expiryMs : Math.abs(storedMs - expiryMs) <= slackMs;
  return isSame ? null : `its expiry is ${shownExpiry(storedMs)} instead of ${shownExpiry(expiryMs)}`;
}

function shownExpiry(ms: number): string {
  // The latest expiries are beyond the range of Date.
  return ms === 0 ? "never" : (new Date(ms).toJSON() ?? String(ms));
}

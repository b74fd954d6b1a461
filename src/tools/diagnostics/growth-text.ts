/** The progress of a growth or a move in words, for the command line and the console. */
import type { GrowthProgress, MoveProgress } from "../../core/reports/growth-report.ts";
import { showCount, showMs } from "../../core/text/quantities.ts";

/** One sentence about the work that is under way; null if there is none. The obstacle is not part of it. */
export function growthText(progress: GrowthProgress): string | null {
  const { shardCount, wantedCount, move, queued, msLeft, openTickets } = progress;
  if (openTickets.length === 0 && move === null) return null;
  const parts = [
    ...(wantedCount !== null && shardCount < wantedCount ? ["adding the shards"] : []),
    ...(move === null ? [] : [moveText(move)]),
    ...(queued.length === 0 ? [] : [`${showCount(queued.length, "bucket")} waiting`]),
  ];
  const subject = wantedCount === null ? "Moving" : `Growing to ${wantedCount} shards`;
  // The time comes early, because a narrow terminal cuts the end of the line.
  const time = msLeft === null || msLeft < 1000 ? "" : `, about ${showMs(Math.round(msLeft / 1000) * 1000)} left`;
  return `${subject}${time}: ${parts.join("; ") || "finishing"}.`;
}

/** One sentence about work that makes no progress; null while it advances. */
export function stallText({ stalledMs, wantedCount, move }: GrowthProgress): string | null {
  if (stalledMs === undefined) return null;
  const unbegun = wantedCount === null ? "The next move" : `The growth to ${wantedCount} shards`;
  const subject = move === null ? unbegun : `The move of '${move.bucket}'`;
  return `${subject} has made no progress for ${showMs(Math.round(stalledMs / 1000) * 1000)}.`;
}

function moveText({ bucket, phase, round, keysCopied, keysExpected }: MoveProgress): string {
  if (phase === "switching") return `'${bucket}' is switching`;
  if (phase === "catching up") return `'${bucket}' is catching up, in round ${round}`;
  if (keysExpected === 0) return `'${bucket}' is being copied`;
  return `'${bucket}' has copied ${keysCopied.toLocaleString("en-US")} of about ${showCount(keysExpected, "key")}`;
}

/** What absent members mean for a restore that replaces buckets. It is checked before the first bucket is dropped. */
import { isQuorum } from "../../core/bucket-kinds.ts";
import type { SavedBucket } from "../../tools/backup/saved-buckets.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { DEFAULT_REPLICAS } from "../../core/levels.ts";
import { UNCONFIRMED_RISK } from "../../core/reports/quorum-report.ts";
import { withRetries } from "../../env/retries.ts";
import { unconfirmedDrops } from "../../tools/diagnostics/quorum-findings.ts";
import { type RingView, ringOf } from "../../core/reports/ring-view.ts";
import { type Figures, shardRows } from "../../core/reports/shard-rows.ts";
import { replyText } from "../resp/reply.ts";
import type { Run } from "./run.ts";

/**
 * Waits until the buckets can be loaded, or throws UNAVAILABLE. Then it warns of members that will not hear of the
 * replacement of a quorum bucket. With `needsAll` it waits for those too.
 */
export function checkMembers(run: Run, buckets: readonly SavedBucket[], needsAll: boolean): Promise<void> {
  return withRetries(run.task, async () => {
    const figures = await figuresOf(run);
    const orphan = shardRows(figures).find(({ leader }) => leader === null);
    if (orphan !== undefined && !buckets.every(({ profile }) => isQuorum(profile)))
      throw refusal(`shard ${orphan.shard} has no leader`);
    const ring = ringOf(figures);
    const absent = ring?.holders.flatMap(({ name, isUp }) => (isUp ? [] : [name])) ?? [];
    if (ring === null || absent.length === 0) return;
    const silence = `no answer from ${absent.join(", ")}`;
    const short = buckets.find((bucket) => isQuorum(bucket.profile) && !canLoad(ring, absent, bucket));
    if (short !== undefined) throw refusal(`${silence}, so the quorum bucket ${short.name} lacks a majority of owners`);
    const replaced = ring.buckets.map(({ name }) => name).filter((name) => buckets.some((one) => one.name === name));
    if (replaced.length === 0) return;
    const problem = `${silence}, which cannot confirm the replacement of ${replaced.join(", ")}`;
    if (needsAll) throw refusal(`${problem} and may lose later writes (--unconfirmed accepts that)`);
    run.task.progress.note(`warning: ${problem}. ${UNCONFIRMED_RISK}`);
  });
}

/** After the load: a note for each member that may still serve a replaced bucket. `needsAll` throws them. */
export async function unconfirmedNotes(
  run: Run,
  buckets: readonly SavedBucket[],
  needsAll: boolean,
): Promise<string[]> {
  const notes = [...unconfirmedDrops(await figuresOf(run))].flatMap(([node, dropped]) => {
    const names = buckets.map(({ name }) => name).filter((name) => dropped.has(name));
    return names.length === 0
      ? []
      : [`${node} has not confirmed the replacement of ${names.join(", ")}. ${UNCONFIRMED_RISK}`];
  });
  if (needsAll && notes.length > 0) throw new EnvelopeError("UNKNOWN_OUTCOME", notes.join(" ").replace(/\.$/, ""));
  return notes;
}

/** Keys are loaded at the level QUORUM. Where the ring has no such placement yet, any hosts may share a partition. */
function canLoad({ hosts, placements }: RingView, absent: readonly string[], { profile }: SavedBucket): boolean {
  const replicas = profile.replicas ?? DEFAULT_REPLICAS;
  const owners = placements.find((one) => one.replicas === replicas)?.owners ?? [[...hosts.keys()]];
  const absentAmong = (places: readonly number[]): number => places.filter((at) => absent.includes(hosts[at]!)).length;
  return owners.every((places) => 2 * absentAmong(places) < Math.min(replicas, hosts.length));
}

async function figuresOf({ link }: Run): Promise<Figures> {
  return JSON.parse(replyText(await link.command("REPORT", "FIGURES"))!);
}

function refusal(reason: string): EnvelopeError {
  return new EnvelopeError("UNAVAILABLE", `${reason}; nothing was restored`);
}

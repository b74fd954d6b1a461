/**
 * Restores a ledger: its records are added in their order and with their times, so the tree and the blocks are the
 * same as before. Each command names the number that its record must get. So a command may be repeated or arrive late.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import { originsOf } from "../../proofs/note-format.ts";
import { decodeSaved, encodeSaved } from "../../record/ledger/ledger-format.ts";
import type { Request } from "../resp/connection.ts";
import { textsOf } from "../resp/reply.ts";
import type { RestorePoint } from "./restore-point.ts";
import type { Run } from "./run.ts";
import type { SavedBucket } from "../../tools/backup/saved-buckets.ts";

const ROUND_RECORDS_MAX = 1024;

/** Lists the origins of the saved ledger as its earlier ones. They contain the name under which it was saved. */
export function withOrigins(bucket: SavedBucket, { clusters }: RestorePoint): SavedBucket {
  const { name, seed, profile } = bucket;
  return {
    ...bucket,
    profile: { ...profile, earlierOrigins: originsOf(clusters, name, seed, profile.earlierOrigins) },
  };
}

/** The ledger exists and is empty. */
export async function loadLedger(run: Run, point: RestorePoint, { name, id, profile }: SavedBucket): Promise<void> {
  const origins = profile.earlierOrigins ?? [];
  if (origins.length > 0) await run.link.command("BACKUP", "ORIGINS", name, ...origins);
  let size = 0;
  for await (const rows of inOrder(point.writes(id))) {
    for (let first = 0; first < rows.length; first += ROUND_RECORDS_MAX) {
      const round = rows.slice(first, first + ROUND_RECORDS_MAX);
      const commands = round.map(({ key, value }): Request => {
        const { timeMs, rest } = decodeSaved(key);
        return ["RESTORERECORD", rest, encodeSaved(size++, timeMs, value!)];
      });
      await run.link.pipelineIn(name, commands);
      run.count(round);
    }
  }
  const [, records] = textsOf(await run.link.commandIn(name, "LEDGER", "INFO"));
  if (Number(records) !== size)
    throw new EnvelopeError("CONFLICT", `the ledger ${name} has ${records} records instead of ${size}`);
}

/**
 * A segment of the archive may repeat records of the backup, and may lack one that the next segment has. The numbers
 * that are still missing at the end were written after the restored moment.
 */
async function* inOrder(writes: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
  const early = new Map<number, Row>();
  let next = 0;
  for await (const rows of writes) {
    for (const row of rows) {
      const { number } = decodeSaved(row.key);
      if (number >= next) early.set(number, row);
    }
    const ready: Row[] = [];
    for (; early.has(next); early.delete(next++)) ready.push(early.get(next)!);
    yield ready;
  }
  yield [...early].sort(([a], [b]) => a - b).map(([, row]) => row);
}

/** `salvage` shows its progress, and prints a summary of its report. */
import { EnvelopeError } from "../core/errors.ts";
import { visibleLines } from "../core/text/visible-text.ts";
import { RealDisk } from "../env/disk/real-disk.ts";
import { keyAdvice, type KeySettings, masterKeyOf } from "../node/directory-keys.ts";
import type { SalvageKind, SalvageOptions, SalvageSummary } from "../tools/salvage/salvage-types.ts";
import { salvage } from "../tools/salvage/salvage.ts";
import { ProgressLine } from "./progress.ts";

export interface SalvageFlags extends KeySettings {
  readonly keepDoubtful: boolean;
  readonly report?: string;
}

const EXIT_LOSS = 1;
const EXIT_CANNOT = 2;

const LABELS: Record<SalvageKind, string> = {
  lost: "lost keys",
  range: "ranges in which keys may be missing or outdated",
  doubtful: "doubtful keys",
  collection: "incomplete collections, left out",
  transaction: "findings about transactions that may be incomplete",
  ledger: "ledgers that end early",
  shard: "shards that lack their last writes",
  omitted: "keys that are known to lack such a write",
  bucket: "findings about buckets",
  catalog: "findings about the catalog",
  users: "findings about users",
  index: "indexes that could not be built",
  note: "notes",
};

/** Returns 0 if nothing was lost or doubtful, 1 if something was, and 2 if no database was written. */
export function runSalvage(oldPath: string, newPath: string, { keepDoubtful, report, ...key }: SalvageFlags): number {
  const progress = new ProgressLine("salvage", "versions", process.stderr);
  try {
    const encryptionKey = masterKeyOf(key, oldPath);
    const unknowns: string[] = [];
    const options: SalvageOptions = {
      keepDoubtful,
      onProgress: (count, fraction) => progress.update(count, fraction),
      ...(report !== undefined && { report }),
      ...(encryptionKey && { encryptionKey }),
    };
    const summary = salvage(oldPath, newPath, options, unknowns);
    progress.endLine();
    process.stdout.write(`${visibleLines(summaryText(newPath, summary, keepDoubtful, unknowns))}\n`);
    return summary.isComplete ? 0 : EXIT_LOSS;
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    const advice = keyAdvice(cause, new RealDisk(), oldPath, key);
    progress.note(`envelopedb: ${cause.code}: ${cause.message}${advice}`);
    return EXIT_CANNOT;
  }
}

function summaryText(
  path: string,
  summary: SalvageSummary,
  keepDoubtful: boolean,
  unknowns: readonly string[],
): string {
  const { isComplete, keyCount, findings, report } = summary;
  const fate = keepDoubtful ? ", kept" : ", left out (--keep-doubtful keeps them)";
  const counts = Object.entries(LABELS).flatMap(([kind, label]) => {
    const count = findings[kind as SalvageKind];
    return count === undefined ? [] : [`  ${label}${kind === "doubtful" ? fate : ""}: ${count}`];
  });
  const atBest = unknowns.length === 0 ? "nothing was lost" : "no loss was found";
  const verdict = isComplete ? atBest : "some data is lost or doubtful";
  return [
    `${path} is a sound database with ${keyCount} keys; ${verdict}`,
    ...counts,
    ...unknowns,
    `report: ${report}`,
  ].join("\n");
}

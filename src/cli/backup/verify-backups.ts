/** `backup verify`: reads and decodes every file of the backups and of the archived log. It changes nothing. */
import type { Row } from "../../core/reports/backup-row-format.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { fileName, partsOf, segmentName } from "../../tools/backup/manifest-format.ts";
import { overlapped } from "../../tools/backup/overlapped.ts";
import { orDamage } from "../../tools/backup/repository.ts";
import { checkInterrupt } from "../../env/retries.ts";
import type { Task } from "./run.ts";

export interface Verdict {
  /** A backup, or the log of a database. */
  readonly subject: string;
  /** Each names a file. */
  readonly problems: string[];
}

/** A read that several backups may share. */
interface Check {
  readonly bytes: number;
  readonly read: () => Promise<readonly Row[]>;
  readonly verdicts: Set<Verdict>;
}

/** Without an id: all backups, and the log. */
export async function verifyBackups(task: Task, id: string | undefined): Promise<Verdict[]> {
  const { repository } = task;
  const verdicts: Verdict[] = [];
  const checks = new Map<string, Check>();
  const oldest = new Map<string, string>();
  for (const one of await repository.chosenIds(id)) {
    const backup = await orDamage(repository.backup(one));
    const verdict = { subject: `backup ${one}`, problems: backup instanceof EnvelopeError ? [backup.message] : [] };
    verdicts.push(verdict);
    if (backup instanceof EnvelopeError) continue;
    if (id === undefined) oldest.set(backup.database, backup.stamp);
    for (const part of partsOf(backup)) {
      const name = `${part.base.sha256} ${part.patch?.sha256}`;
      const read = (): Promise<Row[]> => repository.partRows(part);
      checks.getOrInsert(name, { bytes: part.base.bytes, read, verdicts: new Set() }).verdicts.add(verdict);
    }
  }
  for (const [database, stamp] of oldest) verdicts.push(...(await planLog(task, database, stamp, checks)));
  await runChecks(task, [...checks.values()]);
  return verdicts;
}

/** `stamp`: of the oldest backup, before which segments may have been pruned. */
async function planLog(task: Task, database: string, stamp: string, checks: Map<string, Check>): Promise<Verdict[]> {
  const { repository, signal } = task;
  const spans = await repository.spans(database);
  const verdict: Verdict = { subject: `log of database ${database}`, problems: [] };
  const verdicts = new Set([verdict]);
  let reached = stamp;
  for (const { from, to } of spans) {
    const gap = repository.pathOf(segmentName({ database, from: reached, to: from }));
    if (from > reached && from !== to) verdict.problems.push(`${gap} is missing, or the segments of this span are`);
    if (to > reached) reached = to;
  }
  for await (const segment of overlapped(spans, (span) => orDamage(repository.segment(span)))) {
    checkInterrupt(signal);
    if (segment instanceof EnvelopeError) {
      verdict.problems.push(segment.message);
      continue;
    }
    for (const file of segment.files) {
      checks.set(fileName(file, segment), { bytes: file.bytes, read: () => repository.rows(file, segment), verdicts });
    }
  }
  return spans.length === 0 ? [] : [verdict];
}

async function runChecks({ progress, signal }: Task, checks: readonly Check[]): Promise<void> {
  const totalBytes = checks.reduce((sum, { bytes }) => sum + bytes, 0);
  let byteCount = 0;
  let rowCount = 0;
  const results = overlapped(checks, async (check) => ({ check, rows: await orDamage(check.read()) }));
  for await (const { check, rows } of results) {
    checkInterrupt(signal);
    if (rows instanceof EnvelopeError) for (const { problems } of check.verdicts) problems.push(rows.message);
    else rowCount += rows.length;
    byteCount += check.bytes;
    progress.update(rowCount, byteCount / totalBytes);
  }
  progress.finish(rowCount);
}

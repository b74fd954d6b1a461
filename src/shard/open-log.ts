/**
 * Opens the log after a shard's tables. If the log is damaged and no other member has its content, the start is
 * refused. Otherwise the shard continues with the entries before the damage, or, if these end before the tables do,
 * with a new log after the tables. It is not a full member until the loss has been replaced
 * (engine/wal/recovery/log-loss.ts). Shard thread.
 */
import { EnvelopeError } from "../core/errors.ts";
import type { Disk } from "../env/disk.ts";
import { hintPath, segmentPath } from "../engine/wal/log-files.ts";
import { Log } from "../engine/wal/log.ts";
import type { LogLoss } from "../engine/wal/recovery/log-loss.ts";
import type { LogOptions } from "../engine/wal/log-options.ts";
import { beginLogBehind } from "../engine/wal/recovery/log-origin.ts";
import { provenEnd, setLogAside } from "../engine/wal/recovery/damaged-log.ts";
import { decodeConfiguration } from "../record/configuration-format.ts";
import type { FlushedPosition } from "../engine/manifest-format.ts";
import { lastCloseOf } from "../engine/lsm/close-record.ts";
import { obsoleteSegments } from "../engine/lsm/obsolete-segments.ts";
import type { UnstartedTree } from "../engine/lsm/tree.ts";
import type { ShardEnvironment } from "./shard-options.ts";

/** Throws the error of a log without which the shard cannot continue. */
export function openLog(
  { disk, log: logger }: ShardEnvironment,
  options: LogOptions,
  hasPeers: boolean,
  loss: LogLoss,
  directory: string,
  { flushed, claims }: UnstartedTree,
): Log {
  const shard = { disk, directory, identity: options };
  const close = lastCloseOf(shard);
  if (close.mixture !== null) throw new EnvelopeError("CORRUPTION", close.mixture);
  const open = (mayCut: boolean, obsolete: readonly number[] = [], closedIndex: number | null = null): Log => {
    const log = Log.open(disk, directory, { ...options, obsolete, closedIndex }, claims, mayCut);
    try {
      checkContinuity(log, flushed, directory);
      removeSegments(
        disk,
        directory,
        obsolete.filter((id) => !log.hasSegment(id)),
      );
    } catch (cause) {
      log.close();
      throw cause;
    }
    return log;
  };
  try {
    return open(false, obsoleteSegments(shard, close), close.closedIndex);
  } catch (cause) {
    if (!hasPeers || isOnlyVoter(flushed) || !isLoss(cause, loss)) throw cause;
    logger.error("the log is damaged; the shard goes on without a part of it, and waits for the others", {
      shard: options.shard,
      why: cause.message,
    });
    const end = provenEnd(disk, directory, options);
    loss.note(close.closedIndex === null || end?.index === close.closedIndex ? end : null, cause.message);
  }
  try {
    return open(true);
  } catch (cause) {
    if (!isLoss(cause, loss)) throw cause;
  }
  const lastId = setLogAside(disk, directory, claims);
  const firstId = flushed.index === 0 ? 1 : lastId + 1;
  beginLogBehind(disk, directory, options, firstId, flushed.index, flushed.term);
  return open(false);
}

/** The removal is durable before the tree starts, because that erases the other traces of an older copy. */
function removeSegments(disk: Disk, directory: string, ids: readonly number[]): void {
  for (const id of ids)
    for (const path of [hintPath(directory, id), segmentPath(directory, id)]) if (disk.exists(path)) disk.remove(path);
  if (ids.length > 0) disk.syncDirectory(directory);
}

/** Whether the error means lost entries: damage, or missing files after some were set aside. */
function isLoss(cause: unknown, loss: LogLoss): cause is EnvelopeError {
  if (!(cause instanceof EnvelopeError)) return false;
  return cause.code === "CORRUPTION" || (cause.code === "MISSING_FILE" && loss.isPending);
}

/** Entries that only this member has acknowledged exist nowhere else. */
function isOnlyVoter({ configuration }: FlushedPosition): boolean {
  if (configuration.index === 0) return false;
  const members = decodeConfiguration(configuration.body, "the manifest");
  return members instanceof EnvelopeError || members.filter(({ role }) => role === "voter").length <= 1;
}

/**
 * Checks that tables and log belong to one history. A log that ends before the tables, or has another term at their
 * last entry, has lost entries or was restored from elsewhere.
 */
function checkContinuity(log: Log, { index, term }: FlushedPosition, directory: string): void {
  if (log.lastIndex < index) {
    throw new EnvelopeError(
      "CORRUPTION",
      `the log in ${directory} ends at entry ${log.lastIndex}, but its tables hold everything up to ${index}`,
    );
  }
  if (log.firstIndex > index + 1) {
    throw new EnvelopeError(
      "CORRUPTION",
      `the log in ${directory} begins at entry ${log.firstIndex}, but its tables end at ${index}: entries are missing, or the manifest of the tables was cut short or is an old copy`,
    );
  }
  const run = log.termRuns.findLast(({ firstIndex }) => firstIndex <= index);
  const termThere = run?.term ?? log.previousTerm;
  if (termThere !== term) {
    throw new EnvelopeError(
      "CORRUPTION",
      `the log in ${directory} has entry ${index} of term ${termThere}, its tables hold that of term ${term}`,
    );
  }
}

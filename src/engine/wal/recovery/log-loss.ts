/**
 * Tracks whether this member's disk has lost entries that it may have acknowledged, and when they have been replaced.
 * If the log is damaged and other members have the rest, a start continues with the entries before the damage. Before
 * that it records the loss here, with the last proven end of the log, and enters a new term:
 *
 *   - A leader that remembers this member's acknowledgements sees the new term and steps down. The next leader
 *     remembers none and sends all entries again.
 *   - A leader of that term or a later one was elected without this member's vote, or its log is not behind this
 *     member's former log. So it has everything that was committed with the help of this member (Raft §5.4). When this
 *     log has an entry of such a term, it is complete again: all entries before it equal the leader's (§5.3).
 *
 * The shard's thread only.
 */
import { EnvelopeError } from "../../../core/errors.ts";
import { NO_NODE, term } from "../../../core/ids.ts";
import type { Disk } from "../../../env/disk.ts";
import type { HardStateFile } from "../hard-state-file.ts";
import { unfinishedPath } from "../log-files.ts";
import { decodeLogLoss, encodeLogLoss, type LogEnd, type LogLossRecord } from "./log-loss-format.ts";
import type { LogIdentity } from "../log-options.ts";
import { replaceFile } from "../replace-file.ts";

export const LOG_LOSS_FILE = "log-loss.meta";

export class LogLoss {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #identity: LogIdentity;
  readonly #hardState: HardStateFile;
  #record: LogLossRecord | null = null;

  private constructor(disk: Disk, directory: string, identity: LogIdentity, hardState: HardStateFile) {
    this.#disk = disk;
    this.#directory = directory;
    this.#identity = identity;
    this.#hardState = hardState;
  }

  /** Reads the record in a shard's directory. Throws NEWER_FORMAT, FOREIGN_DIRECTORY, IO, DISKFULL. */
  static open(disk: Disk, directory: string, identity: LogIdentity, hardState: HardStateFile): LogLoss {
    const loss = new LogLoss(disk, directory, identity, hardState);
    const path = loss.#path;
    if (disk.exists(unfinishedPath(path))) disk.remove(unfinishedPath(path));
    if (!disk.exists(path)) return loss;
    const record = decodeLogLoss(disk.readWhole(path), identity, path);
    if (record instanceof EnvelopeError && record.code !== "CORRUPTION") throw record;
    if (record instanceof EnvelopeError) loss.note(null, record.message);
    else loss.#record = record;
    loss.#enterTerm();
    return loss;
  }

  get isPending(): boolean {
    return this.#record !== null;
  }

  /** The end of the log before the loss; null if it is unknown or nothing is lost. */
  get end(): LogEnd | null {
    return this.#record?.end ?? null;
  }

  /**
   * Records a loss durably, before the entries are given up. Of several losses the furthest end counts. Throws IO,
   * DISKFULL.
   */
  note(end: LogEnd | null, reason: string): void {
    const before = this.#record;
    const furthest = before === null ? end : before.end !== null && end !== null ? later(before.end, end) : null;
    this.#record = { wholeFromTerm: this.#hardState.term + 1, end: furthest, reason };
    replaceFile(this.#disk, this.#directory, this.#path, encodeLogLoss(this.#record, this.#identity));
    this.#enterTerm();
  }

  /** Called with the term of the last entry on disk. True if that makes the log complete again. Throws IO. */
  made(lastTerm: number): boolean {
    if (this.#record === null || lastTerm < this.#record.wholeFromTerm) return false;
    this.#record = null;
    this.#disk.remove(this.#path);
    this.#disk.syncDirectory(this.#directory);
    return true;
  }

  get #path(): string {
    return `${this.#directory}/${LOG_LOSS_FILE}`;
  }

  #enterTerm(): void {
    const wholeFromTerm = this.#record?.wholeFromTerm ?? 0;
    if (this.#hardState.term < wholeFromTerm) this.#hardState.save(term(wholeFromTerm), NO_NODE);
  }
}

function later(a: LogEnd, b: LogEnd): LogEnd {
  return a.term > b.term || (a.term === b.term && a.index > b.index) ? a : b;
}

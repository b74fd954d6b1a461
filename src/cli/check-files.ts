/**
 * `inspect` prints one file of a data directory part by part. `verify` checks a directory that no process uses, and
 * prints each finding and a summary. Both print text or lines of JSON.
 */
import { basename, dirname, resolve } from "node:path";
import { plainBytes } from "../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../core/errors.ts";
import type { FilePart, Finding } from "../core/reports/file-report.ts";
import { visibleJson, visibleLines } from "../core/text/visible-text.ts";
import type { KeySettings } from "../node/directory-keys.ts";
import { diskForReading } from "./security/encryption.ts";
import { inspectFile } from "../tools/verify/inspect.ts";
import { type CheckpointFlags, checkpointOf } from "./ledger/checkpoint-file.ts";
import { ProgressLine } from "./progress.ts";
import { typedCommand } from "./own-command.ts";
import { lockForReading } from "../env/disk/directory-lock.ts";
import { isShardDirectory, verifyDirectory, type VerifySummary } from "../tools/verify/verify.ts";
import { writeSync } from "node:fs";

export interface InspectFlags extends KeySettings {
  readonly json: boolean;
  readonly entries: boolean;
  /** Number of printed parts; the rest are read and counted. */
  readonly limit?: number;
}

export function runInspect(path: string, { json, entries, limit = Infinity, ...key }: InspectFlags): number {
  const inspect = (print: (line: string) => void): boolean => {
    let partCount = 0;
    const damage = inspectFile(diskForReading(path, key), path, { withEntries: entries }, (part) => {
      if (++partCount <= limit) print(json ? asJson(part) : asText(part));
    });
    const hiddenCount = Math.max(0, partCount - limit);
    const sound = damage === null;
    const hidden = hiddenCount > 0 ? `, ${hiddenCount} parts not shown` : "";
    if (json) print(JSON.stringify({ part: "result", sound, damage: damage?.message ?? null, hiddenCount }));
    else print(`${sound ? "sound" : `damage: ${damage.message}`}${hidden}`);
    return sound;
  };
  return runCheck(inspect, (error) => adviceFor(path, error));
}

/** Advice for files of a data directory that have no parts to print; null if it failed for another reason. */
function adviceFor(path: string, { code, message }: EnvelopeError): string | null {
  if (message.endsWith(": EISDIR")) {
    return `${path} is a directory: name a file in it, or check all with ${typedCommand(`verify ${path}`)}`;
  }
  if (code !== "INVALID_ARGUMENT") return null;
  const directory = dirname(path);
  if (/^audit\.(log(\.\d+)?|head)$/.test(basename(path))) {
    return `${path} belongs to the audit log, which is text: read it as it is, or check it with ${typedCommand(`audit verify ${directory}`)}`;
  }
  if (basename(path) === "keys.meta") return `${path} has only the sealed keys of the directory`;
  return basename(path) === "LOCK" ? `${path} only marks the data directory as in use` : null;
}

function asJson({ kind, depth, offset, fields }: FilePart): string {
  return visibleJson(JSON.stringify({ part: kind, depth, offset, ...fields }));
}

/** Two blanks per depth, the kind, then `name=value`. */
function asText({ kind, depth, offset, fields }: FilePart): string {
  const said = Object.entries({ offset, ...fields }).map(([name, value]) => `${name}=${value}`);
  return visibleLines(`${"  ".repeat(depth)}${kind} ${said.join(" ")}`);
}

export interface VerifyFlags extends CheckpointFlags, KeySettings {
  readonly json: boolean;
  readonly shallow: boolean;
}

export async function runVerify(path: string, { json, shallow, ...files }: VerifyFlags): Promise<number> {
  if (shallow && files.against !== undefined) throw invalidArgument("--against needs all records, so not --shallow");
  const checkpoint = await checkpointOf(files);
  const progress = new ProgressLine("ledger", "records", process.stderr);
  const onRecord = (count: number, size: number): void =>
    count < size ? progress.update(count, count / size) : progress.endLine();
  const directory = resolve(path);
  return runCheck((print) => {
    const disk = diskForReading(directory, files);
    // The lock belongs to the node's directory, so a shard's check locks its parent.
    const lock = lockForReading(isShardDirectory(disk, directory) ? dirname(directory) : directory);
    try {
      const report = (finding: Finding): void => print(json ? JSON.stringify(finding) : findingText(finding));
      const summary = verifyDirectory(disk, directory, shallow, report, { checkpoint, onRecord });
      print(json ? JSON.stringify({ severity: "summary", ...summary }) : summaryText(summary));
      return summary.damageCount === 0;
    } finally {
      lock.release();
    }
  });
}

function summaryText({ shardCount, fileCount, byteCount, damageCount, noteCount }: VerifySummary): string {
  const seen = `${shardCount} shards, ${fileCount} files, ${byteCount} bytes`;
  return `${damageCount === 0 ? "sound" : "damaged"}: ${seen}; ${damageCount} damaged, ${noteCount} notes`;
}

function findingText({ severity, file, offset, what }: Finding): string {
  return visibleLines(`${severity} ${file}${offset === null ? "" : ` at offset ${offset}`}: ${what}`);
}

const STANDARD_OUTPUT = 1;
const FLUSH_CHARACTERS = 64 * 1024;
const RETRY_MS = 1;

const EXIT_DAMAGE = 1;
const EXIT_CANNOT = 2;

/**
 * Runs a check of files that prints lines and returns whether the files are sound. Returns the exit code: 0 if they
 * are, 1 if they are damaged, 2 if they could not be checked. `adviceFor` may replace the message of an error.
 */
function runCheck(
  check: (print: (line: string) => void) => boolean,
  adviceFor?: (error: EnvelopeError) => string | null,
): number {
  const output = new LineOutput();
  try {
    return check((line) => output.line(line)) ? 0 : EXIT_DAMAGE;
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    process.stderr.write(`envelopedb: ${cause.code}: ${adviceFor?.(cause) ?? cause.message}\n`);
    return EXIT_CANNOT;
  } finally {
    output.flush();
  }
}

/**
 * Writes any number of lines to standard output with limited memory. Each large write ends before the next line is
 * accepted. If the reader is gone (`| head`), the rest is dropped without an error.
 */
class LineOutput {
  #pending = "";
  #isUnwanted = false;

  line(text: string): void {
    this.#pending += `${text}\n`;
    if (this.#pending.length >= FLUSH_CHARACTERS) this.flush();
  }

  flush(): void {
    let rest = plainBytes(Buffer.from(this.#pending));
    this.#pending = "";
    while (rest.length > 0 && !this.#isUnwanted) rest = rest.subarray(this.#write(rest));
  }

  #write(bytes: Uint8Array): number {
    try {
      return writeSync(STANDARD_OUTPUT, bytes);
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      if (code === "EPIPE") this.#isUnwanted = true;
      else if (code === "EAGAIN") Bun.sleepSync(RETRY_MS);
      else throw cause;
      return 0;
    }
  }
}

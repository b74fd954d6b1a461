/**
 * `inspect`: prints one file of a data directory part by part, as text or as lines of JSON. Exit codes: 0 valid, 1 damaged, 2
 * unknown (not a file of this database, or unreadable).
 */
import { basename, dirname } from "node:path";
import { EnvelopeError } from "../core/errors.ts";
import type { FilePart } from "../core/reports/file-report.ts";
import { visibleJson, visibleLines } from "../core/text/visible-text.ts";
import { RealDisk } from "../env/disk/real-disk.ts";
import { inspectFile } from "../tools/inspect.ts";
import { LineOutput } from "./line-output.ts";
import { typedCommand } from "./own-command.ts";

export interface InspectFlags {
  readonly json: boolean;
  readonly entries: boolean;
  /** Number of printed parts; the rest are read and counted. */
  readonly limit: number;
}

const EXIT_DAMAGE = 1;
const EXIT_CANNOT = 2;

export function runInspect(path: string, flags: InspectFlags): number {
  const output = new LineOutput();
  let partCount = 0;
  const print = (part: FilePart): void => {
    partCount += 1;
    if (partCount <= flags.limit) output.line(flags.json ? asJson(part) : asText(part));
  };
  try {
    const damage = inspectFile(new RealDisk(), path, { withEntries: flags.entries }, print);
    const hiddenCount = Math.max(0, partCount - flags.limit);
    const message = damage?.message ?? null;
    if (flags.json)
      output.line(JSON.stringify({ part: "result", sound: message === null, damage: message, hiddenCount }));
    else
      output.line(
        `${message === null ? "sound" : `damage: ${message}`}${hiddenCount > 0 ? `, ${hiddenCount} parts not shown` : ""}`,
      );
    return message === null ? 0 : EXIT_DAMAGE;
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    process.stderr.write(`envelopedb: ${cause.code}: ${adviceFor(path, cause) ?? cause.message}\n`);
    return EXIT_CANNOT;
  } finally {
    output.flush();
  }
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

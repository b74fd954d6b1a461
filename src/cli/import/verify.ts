/**
 * Reads every record of an import back and compares it byte for byte with the input, at each target in turn. If several lines
 * have the same key, the last one counts: each line with a key decides again whether it is right, and only keys that are wrong so
 * far stay in memory.
 */

import type { Target } from "../../client/target.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { ProgressLine } from "../progress.ts";
import { differences } from "./sources/differences.ts";
import { KeyLink } from "./sources/key-link.ts";
import { Rounds } from "./sources/rounds.ts";
import { isPipe } from "./input-file.ts";
import { openRecords } from "./input-records.ts";
import type { ImportOptions } from "./options.ts";
import { type KeyTemplate, keyOf } from "./record-key.ts";

const WRONG_KEYS_MAX = 1_000_000;
const WRONG_SHOWN = 20;

interface Wrong {
  readonly line: number;
  readonly what: string;
}

/** Returns the exit code: 0 if every record exists unchanged at every target. */
export async function verifyImport(
  options: ImportOptions,
  template: KeyTemplate,
  interrupted: AbortSignal,
): Promise<number> {
  if (options.targets.length > 1 && (await isPipe(options.file))) {
    throw new EnvelopeError("INVALID_ARGUMENT", "a pipe can be compared with one target only");
  }
  let code = 0;
  for (const target of options.targets) {
    const checked = await verifyAt(target, options, template, interrupted);
    const { readCount, unreadable, wrong } = checked;
    const missing = [...wrong.values()].filter((found) => found.what === "missing").length;
    const right = wrong.size === 0 ? "all as in the input" : `${missing} missing, ${wrong.size - missing} different`;
    process.stdout.write(`${target.address}: ${readCount} records read back, ${right}\n`);
    if (unreadable > 0) process.stdout.write(`  ${unreadable} lines have no key and were not looked up\n`);
    for (const [key, { line, what }] of [...wrong].slice(0, WRONG_SHOWN)) {
      process.stdout.write(`  line ${line}, key ${key}: ${what}\n`);
    }
    if (wrong.size > WRONG_SHOWN) process.stdout.write(`  and ${wrong.size - WRONG_SHOWN} more\n`);
    if (wrong.size > 0 || unreadable > 0) code = 1;
  }
  return code;
}

async function verifyAt(
  target: Target,
  options: ImportOptions,
  template: KeyTemplate,
  interrupted: AbortSignal,
): Promise<{ readCount: number; unreadable: number; wrong: Map<string, Wrong> }> {
  const wrong = new Map<string, Wrong>();
  const progress = new ProgressLine(`verify ${target.address}`, "records", process.stderr);
  let readCount = 0;
  let unreadable = 0;
  await using link = new KeyLink({ ...options, targets: [target], onRetry: () => undefined });
  const rounds = new Rounds(options.pipeline, (round) => differences(link, round));
  try {
    const input = await openRecords(options, template, () => undefined);
    for await (const batch of input.records()) {
      for (const record of batch) {
        const key = keyOf(record, template);
        if (key === null) continue;
        if (typeof key !== "string") {
          unreadable += 1;
          continue;
        }
        if (!rounds.hasRoom) await rounds.room();
        rounds.push({ key: utf8(key), value: record.bytes, expiryMs: 0 }, (what) => {
          readCount += 1;
          if (what === null) wrong.delete(key);
          else wrong.set(key, { line: record.line, what });
        });
      }
      if (interrupted.aborted) throw new EnvelopeError("SHUTTING_DOWN", "interrupted");
      if (wrong.size > WRONG_KEYS_MAX)
        throw new EnvelopeError("TOO_LARGE", `more than ${WRONG_KEYS_MAX} records are wrong`);
      progress.update(readCount, input.fraction());
    }
    await rounds.drained();
    progress.finish(readCount);
  } finally {
    progress.endLine();
  }
  return { readCount, unreadable, wrong };
}

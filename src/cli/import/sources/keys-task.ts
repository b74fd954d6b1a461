/**
 * `import SOURCE`: copies the entries of another database or an export. A position is that of the source after a batch.
 */
import { z } from "zod";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { crc32 } from "../../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { hasPrefix } from "../../../core/prefix-index.ts";
import { shownKey } from "../../export/key-entry.ts";
import {
  type ImportTask,
  type OpenInput,
  type Problem,
  problemLines,
  readCheckpoint,
  type Step,
} from "../import-task.ts";
import type { ImportOptions } from "../options.ts";
import type { KeySource, SourceOptions } from "./key-source.ts";
import { copyLibraries, missingLibraries, shownLibrary } from "./libraries.ts";
import { isDatabase, isFile } from "./open-source.ts";

const FORMAT = "envelopedb-import-keys/1";
const CHECKPOINT = z.object({
  format: z.literal(FORMAT),
  /** Source, prefix and bucket. */
  task: z.string(),
  database: z.string().nullable(),
  bucketId: z.int().nullable(),
  position: z.string(),
  doneCount: z.int().min(0),
  failedCount: z.int().min(0),
  problems: z.array(z.string()),
});

export function keysTask(
  options: ImportOptions,
  given: Omit<SourceOptions, "note">,
  openSource: (options: ImportOptions, source: SourceOptions) => Promise<KeySource>,
): ImportTask<string> {
  // Each comparison opens the source again, and must not repeat its notes.
  const noted = new Set<string>();
  return {
    unit: "keys",
    isFile: isFile(options.file),
    async open(note) {
      const noteOnce = (text: string): void => {
        if (!noted.has(text)) note(text);
        noted.add(text);
      };
      return inputOf(await openSource(options, { ...given, note: noteOnce }), options, { ...given, note });
    },
  };
}

function inputOf(
  source: KeySource,
  { file, bucket, verifyOnly }: ImportOptions,
  { prefix, note }: SourceOptions,
): OpenInput<string> {
  const task = JSON.stringify([source.name, prefix.toHex(), bucket]);
  return {
    checkpointStem: isDatabase(file) ? `import-${crc32(utf8(task)).toString(16)}` : file,
    needsCheckpoint: false,
    reportsStop: false,
    emptyWarning: `${source.name} has no keys${prefix.length > 0 ? " that begin with the prefix" : ""}`,
    isLog: () => source.isLog?.() === true,
    readCheckpoint(path) {
      const found = readCheckpoint(path, CHECKPOINT);
      if (found === null || found.task === task) return found && { ...found, destination: found };
      throw new EnvelopeError("INVALID_ARGUMENT", `${path} is of an import with another source, prefix or bucket`);
    },
    fileOf({ destination, position, doneCount, failedCount, problems }): z.infer<typeof CHECKPOINT> {
      const { database = null, bucketId = null } = destination ?? {};
      return { format: FORMAT, task, database, bucketId, position, doneCount, failedCount, problems };
    },
    async resumes({ position, doneCount }, whyElsewhere) {
      const why = whyElsewhere ?? (await source.whyStale(position));
      note(why === null ? `resuming after ${doneCount} keys` : `starting over: ${why}`);
      return why === null;
    },
    steps: (from) => stepsOf(source, prefix, from),
    ...libraryWork(source, verifyOnly, note),
    fraction: (count) => source.fraction(count),
    describe,
    summary: ({ doneCount, failedCount }) => `${doneCount} keys imported, ${failedCount} failed`,
    compared({ rightCount, wrongCount, wrong, unread }) {
      const failedCount = unread.failedCount + wrongCount;
      const problems = problemLines([...unread.problems, ...wrong.map(describe)], failedCount);
      return [`${rightCount} keys as in the source, ${failedCount} not`, ...problems];
    },
    close: () => source.close(),
  };
}

/** The comparison after an import does not repeat its warnings. */
function libraryWork(
  { libraries = [] }: KeySource,
  verifyOnly: boolean,
  note: SourceOptions["note"],
): Pick<OpenInput<string>, "storeRest" | "compareRest"> {
  const sources = typeof libraries === "string" ? [] : libraries;
  const warn = (verb: string, warnings: readonly string[]): void => {
    if (typeof libraries === "string") note(`warning: libraries of functions are not ${verb}, because ${libraries}`);
    for (const warning of warnings) note(`warning: ${warning}`);
  };
  const summary = (good: string, badCount: number, bad: string): string[] =>
    sources.length === 0 ? [] : [`${sources.length - badCount} libraries of functions ${good}, ${badCount} ${bad}`];
  return {
    async storeRest(link) {
      const warnings = await copyLibraries(link, sources);
      warn("imported", warnings);
      return summary("imported", warnings.length, "left out");
    },
    async compareRest(link) {
      const missing = await missingLibraries(link, sources);
      const warnings = missing.map((one) => `${shownLibrary(one)} differs, or the target lacks it`);
      if (verifyOnly) warn("compared", warnings);
      return summary("as in the source", missing.length, "not");
    },
  };
}

async function* stepsOf(source: KeySource, prefix: Uint8Array, from: string | null): AsyncGenerator<Step<string>[]> {
  let last: string | null = null;
  for await (const { stored = [], entries, problems, position } of source.batches(from)) {
    yield [
      ...stored.filter(({ key }) => hasPrefix(key, prefix)).map((entry) => ({ entry, isStored: true })),
      ...entries.filter(({ key }) => hasPrefix(key, prefix)).map((entry) => ({ entry })),
      ...problems.map((problem) => ({ problem })),
      // A position may span several batches. A resumed import reads all but the first of them again.
      ...(position === last ? [] : [{ position }]),
    ];
    last = position;
  }
}

function describe({ key, reason }: Problem): string {
  return key === undefined ? reason : `${shownKey(key)}: ${reason}`;
}

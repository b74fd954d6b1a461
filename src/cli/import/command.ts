/** The subcommand `import`: its options, and their conversion for runImport. */
import { type Command, Option } from "commander";
import { duration, separator, wholeNumber } from "../options.ts";
import { stopSignals } from "../stop-signals.ts";
import { addTargetOptions, type TargetFlags, targetsOf } from "../target-options.ts";
import { FORMATS, type ImportOptions, type InputFormat } from "./options.ts";

const CONNECT_TIMEOUT_MS = 3_000;
const REPLY_TIMEOUT_MS = 15_000;

interface ImportFlags
  extends TargetFlags,
    Pick<ImportOptions, "key" | "pipeline" | "resume" | "verify" | "verifyOnly" | "decimalComma"> {
  readonly bucket?: string;
  readonly format?: InputFormat;
  readonly encoding?: string;
  readonly separator?: string;
  readonly types?: string;
  readonly checkpoint?: string;
  /** Milliseconds. */
  readonly giveUpAfter: number;
}

export function addImport(parent: Command, finish: (code: number) => void): void {
  addTargetOptions(parent.command("import"))
    .description("load records from JSON lines, a JSON array, or a table (CSV, TSV) with a header; plain, gzip or zstd")
    .argument("<file>", "the input; - is standard input")
    .requiredOption(
      "--key <path>",
      "field that is the key (id, address.city), or text with fields in braces (city:{id})",
    )
    .option("--bucket <name>", "bucket to load into")
    .addOption(
      new Option("--format <format>", "jsonl, json (an array or indented objects) or csv (default: detected)").choices(
        FORMATS,
      ),
    )
    .option("--encoding <name>", "of text that is neither UTF-8 nor marked UTF-16: latin1, windows-1252, shift_jis, …")
    .option("--separator <character>", "between the cells of a table, or tab (default: detected)", separator)
    .option("--types <types>", "of cells: auto, or price:number,active:boolean (default: all are text)")
    .option("--decimal-comma", "numbers in a table are written 1.234,56", false)
    .option("--pipeline <count>", "limit of unacknowledged records", wholeNumber(1, 65_536), 256)
    .option("--resume", "continue an interrupted import", false)
    .option("--checkpoint <file>", "file for the progress (default: FILE.checkpoint)")
    .addOption(
      new Option("--give-up-after <time>", "stop after this time without progress")
        .argParser(duration)
        .default(60_000, "60s"),
    )
    .option("--verify", "afterwards read every record back from every target and compare", false)
    .option("--verify-only", "only read back and compare", false)
    .action(async (file: string, flags: ImportFlags) => {
      const { runImport } = await import("./import.ts");
      const interrupted = stopSignals([], (code) => process.exit(code));
      finish(await runImport(optionsOf(file, flags), interrupted));
    });
}

function optionsOf(file: string, flags: ImportFlags): ImportOptions {
  const { bucket, checkpoint, format, encoding, separator, types, giveUpAfter, ...rest } = flags;
  return {
    ...rest,
    file,
    targets: targetsOf(flags),
    bucket: bucket ?? null,
    checkpoint: checkpoint ?? null,
    format: format ?? null,
    encoding: encoding ?? null,
    separator: separator ?? null,
    types: types ?? null,
    giveUpAfterMs: giveUpAfter,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    replyTimeoutMs: REPLY_TIMEOUT_MS,
  };
}

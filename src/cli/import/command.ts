/** The subcommand `import`: its options, and their conversion for the import of records or of keys. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { addDataOptions, withData } from "../data-option.ts";
import { duration, separator, wholeNumber } from "../options.ts";
import { stopSignals } from "../stop-signals.ts";
import { addTargetOptions, readPem, type TargetFlags, targetsOf } from "../target-options.ts";
import { FORMATS, type ImportOptions, QUOTES } from "./options.ts";

/** Commander leaves out the options that were not given. */
const NOT_GIVEN = {
  bucket: null,
  checkpoint: null,
  format: null,
  encoding: null,
  separator: null,
  types: null,
  quotes: null,
};

const NOT_KEYED = ["key", "columns", "null", "types", "separator"];

interface ImportFlags extends TargetFlags, Omit<ImportOptions, keyof typeof NOT_GIVEN | "file" | "targets"> {
  readonly key?: string;
  readonly prefix?: string;
  readonly sourceDatabase?: string;
  readonly sourceAuthority?: string;
  readonly sourceCertificate?: string;
  readonly sourceKey?: string;
}

export function addImport(parent: Command, finish: (code: number) => void): void {
  addDataOptions(addTargetOptions(parent.command("import")))
    .description("load records from JSON or CSV files, or keys from Redis, dump.rdb, etcd, LevelDB, LMDB or an export")
    .argument("<file>", "a file, - for standard input, redis://host:port, etcd://host:port, or a database's directory")
    .option(
      "--key <path>",
      "for records: field that is the key (id, address.city), or text with fields in braces (city:{id})",
    )
    .addOption(
      new Option("--keyed", "the file is one JSON object: store each member under its name").conflicts(NOT_KEYED),
    )
    .option("--bucket <name>", "bucket to load into")
    .addOption(
      new Option("--format <format>", "jsonl, json (an array or indented objects) or csv (default: detected)").choices(
        FORMATS,
      ),
    )
    .option("--encoding <name>", "of text that is neither UTF-8 nor marked UTF-16: latin1, windows-1252, shift_jis, …")
    .option("--separator <character>", "between the cells of a table, or tab (default: detected)", separator)
    .option("--columns <names>", "of a table without a header: id,name,town", columnNames)
    .option("--null <text>", "a cell with this text is null; can be repeated", appended)
    .option("--types <types>", "of cells: auto, or price:number,active:boolean (default: all are text)")
    .option("--decimal-comma", "numbers in a table are written 1.234,56", false)
    .option("--thousands", "numbers in a table are written 1,234.56", false)
    .addOption(
      new Option("--quotes <style>", "csv: trust the quotation marks of a table; none: they are text").choices(QUOTES),
    )
    .option("--all-rows", "also import totals, footnotes and repeated headers of a table", false)
    .option("--last-wins", "accept keys that repeat in the input; the last record with a key is kept", false)
    .option(
      "--pipeline <count>",
      "limit of unacknowledged records (default: 256, up to 8192 on a long link)",
      wholeNumber(1, 65_536),
    )
    .option("--resume", "continue an interrupted import", false)
    .option("--checkpoint <file>", "file for the progress (default: FILE.checkpoint)")
    .addOption(
      new Option("--give-up-after <time>", "stop after this time without progress")
        .argParser(duration)
        .default(60_000, "60s"),
    )
    .option("--verify", "afterwards read every record back from every target and compare", false)
    .option("--verify-only", "only read back and compare", false)
    .option("--prefix <text>", "of a database or an export: only keys that begin with this")
    .option("--source-database <name>", "a named database of LMDB, or the number of one in an RDB file")
    .option("--source-authority <file>", "PEM file with the authorities of a source with TLS")
    .option("--source-certificate <file>", "PEM file with the client certificate for the source")
    .option("--source-key <file>", "PEM file with its key")
    .action(async (file: string, flags: ImportFlags) => {
      const interrupted = stopSignals();
      const key = flags.keyed ? null : flags.key;
      const load = (own: ImportFlags): Promise<number> =>
        key === undefined ? loadKeys(file, own, interrupted) : loadRecords(file, key, own, interrupted);
      finish(await withData(flags, load));
    });
}

function columnNames(text: string): string[] {
  const names = text.split(",").map((name) => name.trim());
  if (!names.includes("") && new Set(names).size === names.length) return names;
  throw new InvalidArgumentError("It must be different names with commas between them: id,name,town.");
}

function appended(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, text];
}

async function loadRecords(
  file: string,
  key: string | null,
  flags: ImportFlags,
  interrupted: AbortSignal,
): Promise<number> {
  const { isDatabase } = await import("./sources/open-source.ts");
  if (isDatabase(file) || flags.prefix !== undefined) {
    throw new EnvelopeError(
      "INVALID_ARGUMENT",
      `${key === null ? "--keyed" : "--key"} is for files of records, and does not go with a database or --prefix`,
    );
  }
  const { runImport } = await import("./import.ts");
  const { recordsTask } = await import("./records-task.ts");
  const options = optionsOf(file, flags);
  return runImport(recordsTask(options, key), options, interrupted);
}

async function loadKeys(file: string, flags: ImportFlags, interrupted: AbortSignal): Promise<number> {
  const { prefix = "", sourceDatabase: database = null, sourceAuthority, sourceCertificate, sourceKey } = flags;
  if ((sourceCertificate === undefined) !== (sourceKey === undefined)) {
    throw new EnvelopeError("CONFIG", "--source-certificate and --source-key are given together or not at all");
  }
  const tls = { authority: readPem(sourceAuthority), certificate: readPem(sourceCertificate), key: readPem(sourceKey) };
  const { importKeys } = await import("./sources/import-keys.ts");
  return importKeys(optionsOf(file, flags), { prefix: utf8(prefix), database, tls }, interrupted);
}

function optionsOf(file: string, flags: ImportFlags): ImportOptions {
  const { format, columns, keyed }: Partial<ImportOptions> = flags;
  if (format === "csv" ? keyed : format && columns)
    throw new EnvelopeError("INVALID_ARGUMENT", `--format ${format} does not go with --${keyed ? "keyed" : "columns"}`);
  return { ...NOT_GIVEN, ...flags, file, targets: targetsOf(flags) };
}

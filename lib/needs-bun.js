/**
 * The entry for resolvers that ignore the export condition "bun", as those of Next.js, Vite and Vitest do even on Bun.
 * The build appends the exports. Their bundlers cannot process the source, so this file has no import for them to
 * follow, and lets Bun load the installed package. All copies of this file in a process then share one engine and one
 * set of error classes, and threads start from their files.
 */
if (typeof Bun === "undefined") {
  const advice = "Start a framework with `bun --bun`. On Node and Deno import envelopedb/client.";
  throw new Error(`envelopedb runs on Bun: https://bun.sh. ${advice}`);
}

// Bundlers rewrite or trace the calls of these modules if they are imported.
const [files, paths] = ["fs", "path"].map((name) => process.getBuiltinModule(name));

/** The package as each directory from this one upwards would have it installed. */
function placesFrom(directory) {
  const parent = paths.dirname(directory);
  return [paths.join(directory, "node_modules/envelopedb"), ...(parent === directory ? [] : placesFrom(parent))];
}

/** Searches by itself, because Bun downloads a package whose name it cannot resolve outside of a project. */
function loadInstalled() {
  // Depending on the bundler, this is the place of the bundle, or the one that this file had during the build.
  const url = import.meta.url;
  const here = url?.startsWith("file:") ? paths.dirname(Bun.fileURLToPath(url)) : process.cwd();
  const own = url?.endsWith("/lib/needs-bun.js") ? [paths.dirname(here)] : [];
  const entry = [...own, ...placesFrom(here), ...placesFrom(process.cwd())]
    .map((place) => paths.join(place, "src/embedded.ts"))
    .find((file) => files.existsSync(file));
  if (entry === undefined) {
    throw new Error(`this build needs the package envelopedb when it runs: install it in ${process.cwd()}`);
  }
  // Bundlers rewrite an `import()` that they can see. A `require` fails at times, while Next.js loads other routes.
  return new Function("url", "return import(url)")(Bun.pathToFileURL(entry).href);
}

// biome-ignore lint/correctness/noUnusedVariables: the appended exports use it
const installed = await loadInstalled();

export const {
  AbortedError,
  AppendOnlyError,
  BadCredentialsError,
  BucketExistsError,
  CancelledError,
  ConfigError,
  ConflictError,
  CorruptionError,
  CrossShardError,
  DeadlineExceededError,
  DeadlockError,
  DirectoryInUseError,
  DiskFullError,
  DuplicateError,
  EnvelopeError,
  FencedError,
  ForbiddenError,
  ForeignDirectoryError,
  HistoryGoneError,
  InvalidArgumentError,
  IoError,
  LeaseLostError,
  MemberExistsError,
  MissingFileError,
  NewerFormatError,
  NoBucketError,
  NoIndexError,
  NoKeyError,
  NoMemberError,
  NoQuorumError,
  NotAFloatError,
  NotAnIntegerError,
  NotJsonError,
  OverflowError,
  OverloadedError,
  PermanentJobError,
  ProofError,
  ProtocolError,
  QuotaExceededError,
  RateLimitedError,
  SchemaError,
  SchemaViolationError,
  SessionGoneError,
  ShuttingDownError,
  TooLargeError,
  UnauthenticatedError,
  UnavailableError,
  UnknownOutcomeError,
  WrongTypeError,
  bytes,
  connect,
  decodeTuple,
  encodeTuple,
  errorOf,
  is,
  json,
  open,
  salvage,
  structured,
  text,
  trusted,
} = installed;

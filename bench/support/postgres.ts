/** Starts PostgreSQL for a benchmark, with its default settings: on a free port of 127.0.0.1, in a temporary directory. */
import { existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { freePorts } from "../../test/process/free-ports.ts";
import { cleanedUp, outputOf, scratchDirectory } from "./processes.ts";

const HOST = "127.0.0.1";
const USER = "bench";
const READY_MS_MAX = 60_000;
/** Debian has a folder for each major version here, and none of them is on the PATH. */
const DEBIAN_FOLDER = "/usr/lib/postgresql";
/**
 * PostgreSQL refuses to run as root, so it becomes `nobody`. It keeps one capability, because its programs and its data
 * may lie in private folders of root. Without the secure bit, `access` would ignore that capability.
 */
const AS_NOBODY = [
  ...["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--securebits=+no_setuid_fixup"],
  ...["--inh-caps=+dac_override", "--ambient-caps=+dac_override"],
];

export interface Postgres extends AsyncDisposable {
  /** With the version. */
  readonly name: string;
  readonly pid: number;
  readonly sql: Bun.SQL;
  /** For further clients. It contains the password. */
  readonly url: string;
}

/** The folder of `initdb` and `postgres`: that on the PATH, or else Debian's newest. */
export function postgresFolder(): string | null {
  const found = Bun.which("initdb");
  if (found !== null) return dirname(realpathSync(found));
  const versions = existsSync(DEBIAN_FOLDER) ? readdirSync(DEBIAN_FOLDER) : [];
  const folders = versions.sort((a, b) => Number(b) - Number(a)).map((version) => join(DEBIAN_FOLDER, version, "bin"));
  return folders.find((folder) => existsSync(join(folder, "initdb"))) ?? null;
}

export async function startPostgres(connectionCount: number): Promise<Postgres> {
  const folder = postgresFolder();
  if (folder === null) throw new Error("PostgreSQL is not installed");
  const program = (name: string): string[] => [...(process.getuid?.() === 0 ? AS_NOBODY : []), join(folder, name)];
  const name = `PostgreSQL ${/\d+\.\d+/.exec(await outputOf([...program("postgres"), "--version"]))?.[0]}`;
  await using starting = new AsyncDisposableStack();
  const { path } = starting.use(scratchDirectory());
  const data = join(path, "data");
  // A superuser can run programs, so other users of the machine must not be able to log in.
  const password = crypto.randomUUID();
  writeFileSync(join(path, "password"), password);
  const login = ["--username", USER, "--auth", "scram-sha-256", "--pwfile", join(path, "password")];
  // The locale C compares text by its bytes, as the other contestants do.
  await outputOf([...program("initdb"), ...login, "--locale", "C", "--encoding", "UTF8", data]);
  const port = (await freePorts(1))[0]!;
  const log = join(path, "errors.log");
  const command = [...program("postgres"), "-D", data, "-h", HOST, "-p", String(port), "-k", ""];
  const child = Bun.spawn(command, { cwd: path, stdout: "ignore", stderr: Bun.file(log) });
  starting.defer(async () => void (await child.exited));
  // After SIGKILL, the server's shared memory would stay allocated.
  starting.use(cleanedUp(() => child.kill("SIGQUIT")));
  const deadline = performance.now() + READY_MS_MAX;
  while (!readFileSync(log, "utf8").includes("ready to accept connections")) {
    if (child.exitCode !== null || performance.now() > deadline)
      throw new Error(`${name} did not start: ${readFileSync(log, "utf8")}`);
    await Bun.sleep(20);
  }
  const url = `postgres://${USER}:${password}@${HOST}:${port}/postgres?sslmode=disable`;
  const sql = new Bun.SQL(url, { max: connectionCount });
  starting.defer(() => sql.close());
  const started = starting.move();
  return { name, pid: child.pid, sql, url, [Symbol.asyncDispose]: () => started.disposeAsync() };
}

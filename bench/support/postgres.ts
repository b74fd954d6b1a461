/** Starts PostgreSQL for a benchmark, with its default settings: on a free port of 127.0.0.1, in a temporary directory. */
import { appendFileSync, existsSync, readdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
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
  /** Those of the primary and its standbys. */
  readonly pids: readonly number[];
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

/** With standbys, a commit waits until the primary and one of them have synced it, as in a cluster of three. */
export async function startPostgres(connectionCount: number, standbyCount = 0): Promise<Postgres> {
  const name = `PostgreSQL ${/\d+\.\d+/.exec(await outputOf([...program("postgres"), "--version"]))?.[0]}`;
  await using starting = new AsyncDisposableStack();
  const { path } = starting.use(scratchDirectory());
  const data = join(path, "data");
  // A superuser can run programs, so other users of the machine must not be able to log in.
  const password = crypto.randomUUID();
  writeFileSync(join(path, "password"), password);
  writeFileSync(join(path, "passfile"), `*:*:*:*:${password}`, { mode: 0o600 });
  const login = ["--username", USER, "--auth", "scram-sha-256", "--pwfile", join(path, "password")];
  // The locale C compares text by its bytes, as the other contestants do.
  await outputOf([...program("initdb"), ...login, "--locale", "C", "--encoding", "UTF8", data]);
  if (standbyCount > 0) appendFileSync(join(data, "postgresql.conf"), "synchronous_standby_names = 'ANY 1 (*)'\n");
  const { pid, port } = await startServer(data, starting);
  const pids = [pid];
  for (let i = 0; i < standbyCount; i++) {
    const primary = `host=${HOST} port=${port} user=${USER} sslmode=disable passfile='${join(path, "passfile")}'`;
    const copy = `${data}-${i}`;
    await outputOf([...program("pg_basebackup"), "-d", primary, "-D", copy, "-R", "--checkpoint", "fast"]);
    pids.push((await startServer(copy, starting)).pid);
  }
  const url = `postgres://${USER}:${password}@${HOST}:${port}/postgres?sslmode=disable`;
  const sql = new Bun.SQL(url, { max: connectionCount });
  starting.defer(() => sql.close());
  const synchronous = "select from pg_stat_replication where sync_state = 'quorum'";
  await untilReady(
    async () => (await sql.unsafe(synchronous)).length === standbyCount,
    () => `${name} has not got its standbys`,
  );
  const started = starting.move();
  return { name, pid, pids, sql, url, [Symbol.asyncDispose]: () => started.disposeAsync() };
}

function program(name: string): string[] {
  const folder = postgresFolder();
  if (folder === null) throw new Error("PostgreSQL is not installed");
  return [...(process.getuid?.() === 0 ? AS_NOBODY : []), join(folder, name)];
}

async function startServer(data: string, starting: AsyncDisposableStack): Promise<{ pid: number; port: number }> {
  const port = (await freePorts(1))[0]!;
  const log = `${data}.log`;
  const command = [...program("postgres"), "-D", data, "-h", HOST, "-p", String(port), "-k", ""];
  const child = Bun.spawn(command, { cwd: dirname(data), stdout: "ignore", stderr: Bun.file(log) });
  starting.defer(async () => void (await child.exited));
  // After SIGKILL, the server's shared memory would stay allocated.
  starting.use(cleanedUp(() => child.kill("SIGQUIT")));
  const failure = (): string => `PostgreSQL did not start: ${readFileSync(log, "utf8")}`;
  await untilReady(() => {
    if (child.exitCode !== null) throw new Error(failure());
    return /ready to accept (read.only )?connections/.test(readFileSync(log, "utf8"));
  }, failure);
  return { pid: child.pid, port };
}

async function untilReady(isReady: () => boolean | Promise<boolean>, failure: () => string): Promise<void> {
  for (const deadline = performance.now() + READY_MS_MAX; !(await isReady()); await Bun.sleep(20))
    if (performance.now() > deadline) throw new Error(failure());
}

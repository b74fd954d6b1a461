/**
 * `cluster`: several nodes on this machine, each in its own process, so that one can be killed like a failing machine.
 * It starts them, shows their addresses and leaders, reports changes, and stops them together.
 *
 * This process holds the only pipe to each child's standard input. Closing it asks the child to stop, and it closes
 * whenever this process ends, so no child outlives it. Dead nodes are reported and not restarted.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { EnvelopeError } from "../../core/errors.ts";
import { standardError } from "../../env/log-output.ts";
import { authorityFile, certificateFlags, writeCertificates } from "../security/certs.ts";
import {
  layOutCluster,
  type NodePlace,
  nodeFlags,
  prepareDirectory,
  refuseInsideDatabase,
  requireFreePorts,
} from "./cluster-layout.ts";
import { describeLeaders, shardLeaders } from "./cluster-status.ts";
import { launcherGone } from "../launcher.ts";
import { ownProcess, shellWord, typedCommand } from "../own-command.ts";
import { STOP_MS_MAX, stopSignals, whenAborted } from "../stop-signals.ts";
import { textTable } from "../text-table.ts";
import { LOG_WARN, parseLogLine, readableEntry } from "../../core/text/log-line.ts";
import { RealDisk } from "../../env/disk/real-disk.ts";
import { flagName } from "../../node/config.ts";
import { findDataKey, type KeySettings, masterKeyOf } from "../../node/directory-keys.ts";
import { homePath } from "../surroundings.ts";
import { requireNodePlatform } from "../../env/platform.ts";

const READY_MS_MAX = 120_000;
const FIRST_LEADERS_MS = 10_000;
const POLL_FAST_MS = 100;
const POLL_MS = 1_000;
const LAST_LINES = 20;
/** The default of the node's setting. */
const CLUSTER = "envelopedb";
const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];
const CERTIFICATE_DAYS = 365;
const TLS_EVERYWHERE = ["--tls-client", "on", "--tls-peer", "on", "--tls-http", "on"];

/** These options are passed on to every node. */
const NODE_OPTIONS = ["shards", "workers", "config", "encryptionKeyFile", "encryptionKeyCommand"] as const;

export interface ClusterOptions extends Partial<Record<"shards" | "workers" | "config", string | number>>, KeySettings {
  readonly nodes: number;
  readonly basePort: number;
  readonly data: string;
  /** Delete the nodes' data directories first. */
  readonly clear: boolean;
  /** TLS on all ports, with certificates of its own authority. */
  readonly tls: boolean;
  /** Opens the port for Redis Cluster on every node. */
  readonly redisCluster: boolean;
  /** Show all log lines, not only warnings and errors. */
  readonly verbose: boolean;
}

/** Runs until a signal arrives or every node has died. Returns the exit code. A second signal kills the nodes. */
export async function runCluster(options: ClusterOptions): Promise<number> {
  requireNodePlatform();
  const places = layOutCluster(options.nodes, options.basePort, options.data, options.redisCluster);
  refuseInsideDatabase(places[0]!.data);
  await requireFreePorts(places);
  requireKey(places, options);
  for (const { data } of places) prepareDirectory(data, options.clear);
  const certificates = options.tls ? await certificatesFor(places) : null;
  const children = places.map((place) => new NodeProcess(place, places, options, certificates));
  const signals = stopSignals([], () => {
    for (const child of children) child.kill();
  });
  const stop = AbortSignal.any([signals, launcherGone()]);
  const stopping = whenAborted(stop).then(() => "stop" as const);
  try {
    const ready = Promise.all(children.map((child) => child.ready()));
    // If the command is stopped first, children end before they are ready, which is no error.
    ready.catch(() => undefined);
    if ((await Promise.race([ready, stopping])) === "stop") return 0;
    process.stdout.write(table(places, children, options.data, certificates));
    return await watch(children, certificates, stop, stopping);
  } catch (cause) {
    // Ctrl-C also ends a child that has no handler yet, and that end may be noticed before the signal.
    if (children.some((child) => child.ending === "signal SIGINT")) return 0;
    throw cause;
  } finally {
    await Promise.all(children.map((child) => child.stop()));
  }
}

/** Refuses a wrong key before anything is deleted or started. The nodes check a key from their other settings. */
function requireKey(places: readonly NodePlace[], options: ClusterOptions): void {
  const { encryptionKeyFile: file, encryptionKeyCommand } = options;
  const source = { encryptionKeyFile: file === undefined ? file : homePath(file), encryptionKeyCommand };
  const variables = [process.env["ENVELOPEDB_ENCRYPTION_KEY_FILE"], process.env["ENVELOPEDB_ENCRYPTION_KEY_COMMAND"]];
  const hasOtherSettings = [options.config, process.env["ENVELOPEDB_CONFIG"], ...variables].some(Boolean);
  for (const { data } of places) {
    const key = masterKeyOf(source, data);
    if (!options.clear && (key !== undefined || !hasOtherSettings)) findDataKey(new RealDisk(), data, key);
  }
}

function flagOf(name: (typeof NODE_OPTIONS)[number]): string {
  return name === "config" ? "--config" : flagName(name);
}

/**
 * All nodes of a local cluster compile the same code at once on shared cores. JavaScriptCore's highest compiler tier
 * would slow down the first seconds, so it begins only under a lasting load. Variables in this command's environment
 * override this.
 */
const LATE_COMPILER = { BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "2000000" };

class NodeProcess {
  readonly place: NodePlace;
  readonly flags: readonly string[];
  readonly #child: Bun.Subprocess<"pipe", "pipe", "pipe">;
  readonly #lastLines: string[] = [];
  readonly #ready: Promise<void>;
  readonly #output: Promise<unknown>;
  isStopping = false;
  /** The node's line about its shards and workers. */
  shape = "";

  constructor(place: NodePlace, all: readonly NodePlace[], options: ClusterOptions, certificates: string | null) {
    this.place = place;
    const tls = certificates === null ? [] : [...certificateFlags(certificates, place.id), ...TLS_EVERYWHERE];
    const passed = NODE_OPTIONS.flatMap((name) => (name in options ? [flagOf(name), String(options[name])] : []));
    this.flags = [...nodeFlags(place, all), ...tls, ...passed];
    const lead = place === all[0] ? ["--lead"] : [];
    this.#child = Bun.spawn(ownProcess(["node", ...this.flags, ...lead, "--exit-with-parent"]), {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "pipe",
      env: { ...LATE_COMPILER, ...process.env },
    });
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#ready = promise;
    this.#output = Promise.all([this.#followOutput(resolve), this.#followLog(options.verbose)]);
  }

  get pid(): number {
    return this.#child.pid;
  }

  get exited(): Promise<number> {
    return this.#child.exited;
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** "exit code 1" or "signal SIGKILL", after the process has ended. */
  get ending(): string {
    const { signalCode, exitCode } = this.#child;
    return signalCode === null ? `exit code ${exitCode}` : `signal ${signalCode}`;
  }

  /** Resolves when the node serves clients. Throws UNAVAILABLE if it takes too long, or ends before that. */
  async ready(): Promise<void> {
    const { id } = this.place;
    const timeout = Bun.sleep(READY_MS_MAX).then(() => "timeout" as const);
    const first = await Promise.race([this.#ready, this.exited.then(() => "ended" as const), timeout]);
    if (first === undefined) return;
    if (first === "timeout")
      throw new EnvelopeError("UNAVAILABLE", `${id} was not ready within ${READY_MS_MAX / 1000} s`);
    await this.#output;
    const lastWords = this.#lastLines.map((line) => `\n  ${line}`).join("");
    throw new EnvelopeError("UNAVAILABLE", `${id} ended before it was ready (${this.ending})${lastWords}`);
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    if (this.isRunning) {
      await this.#child.stdin.end();
      const late = setTimeout(() => this.kill(), STOP_MS_MAX);
      await this.exited;
      clearTimeout(late);
    }
    await this.#output;
  }

  kill(): void {
    if (this.isRunning) this.#child.kill("SIGKILL");
  }

  async #followOutput(ready: () => void): Promise<void> {
    for await (const line of streamLines(this.#child.stdout)) {
      if (line.startsWith(`${this.place.id} ready on `)) ready();
      else if (line.startsWith("each node runs ")) this.shape = line;
      else if (line !== "") process.stdout.write(`${this.place.id} | ${line}\n`);
    }
  }

  async #followLog(verbose: boolean): Promise<void> {
    for await (const line of streamLines(this.#child.stderr)) {
      const everything = formatChildLine(this.place.id, line, true);
      if (everything === null) continue;
      this.#lastLines.push(everything);
      if (this.#lastLines.length > LAST_LINES) this.#lastLines.shift();
      const shown = formatChildLine(this.place.id, line, verbose);
      if (shown !== null) standardError().write(`${shown}\n`);
    }
  }
}

/** Reports changes of leaders and dead nodes. Returns 0 after a stop, or 1 when no node is left. */
async function watch(
  children: readonly NodeProcess[],
  certificates: string | null,
  stop: AbortSignal,
  stopping: Promise<"stop">,
): Promise<number> {
  const authority = certificates === null ? null : readFileSync(authorityFile(certificates), "utf8");
  for (const child of children) void child.exited.then(() => reportDeath(child, stop));
  const allDead = Promise.all(children.map((child) => child.exited)).then(() => "dead" as const);
  const startedAt = performance.now();
  let known = "";
  for (;;) {
    const running = children.filter((child) => child.isRunning).map((child) => child.place.http);
    const found = await shardLeaders(running, authority);
    const { leaders } = found;
    if (stop.aborted) return 0;
    const complete = leaders.length > 0 && leaders.every((shard) => shard.leader !== null);
    const isSettling = known === "" && performance.now() - startedAt < FIRST_LEADERS_MS;
    const now = describeLeaders(found);
    if (now !== known && (complete || !isSettling)) {
      process.stdout.write(`${now}\n`);
      known = now;
    }
    const pause = Bun.sleep(known === "" ? POLL_FAST_MS : POLL_MS);
    const next = await Promise.race([pause, stopping, allDead]);
    if (next === "stop") return 0;
    if (next === "dead") return stop.aborted ? 0 : 1;
  }
}

function reportDeath(child: NodeProcess, stop: AbortSignal): void {
  if (stop.aborted || child.isStopping) return;
  const { id } = child.place;
  process.stderr.write(
    `${id} has died (${child.ending}). Start it again with:\n  ${typedCommand(`node ${child.flags.map(shellWord).join(" ")}`)}\n`,
  );
}

function table(
  places: readonly NodePlace[],
  children: readonly NodeProcess[],
  data: string,
  certificates: string | null,
): string {
  const rows = [["node", "client", "peer", "http", "pid"]].concat(
    places.map((place, i) => [place.id, place.client, place.peer, place.http, String(children[i]?.pid ?? "")]),
  );
  const [first] = places;
  const port = first?.client.split(":").at(-1) ?? "9001";
  const ca = certificates === null ? null : authorityFile(certificates);
  const tls = ca === null ? "" : ` --tls --cacert ${ca}`;
  const clusterPort = first?.redisCluster?.split(":").at(-1);
  const redisCluster =
    clusterPort === undefined ? "" : `as a Redis Cluster:      redis-cli -c -p ${clusterPort}${tls}\n`;
  return `EnvelopeDB: ${places.length} nodes, data in ${data}${ca === null ? "" : ", TLS on all ports"}
${children[0]?.shape}

${textTable(rows)}

connect to any of them:  ${typedCommand(`cli --target ${first?.client}`)}${ca === null ? "" : ` --tls-authority ${ca}`}
                         redis-cli -p ${port}${tls}
                         ${ca === null ? `telnet 127.0.0.1 ${port}` : `openssl s_client -quiet -connect 127.0.0.1:${port}`}
${redisCluster}console:                 ${ca === null ? "http" : "https"}://${first?.http}/
status:                  ${ca === null ? "http" : "https"}://${first?.http}/status
stop all:                Ctrl-C

`;
}

/** The directory with the certificates of all nodes, existing and new ones. */
async function certificatesFor(places: readonly NodePlace[]): Promise<string> {
  const out = join(places[0]!.data, "../certs");
  const nodes = places.map(({ id }) => id).filter((id) => !existsSync(join(out, `${id}.pem`)));
  const clients = existsSync(join(out, "client.pem")) ? [] : ["client"];
  await writeCertificates({ out, cluster: CLUSTER, nodes, hosts: LOCAL_HOSTS, clients, days: CERTIFICATE_DAYS });
  return out;
}

// Shows the output of node processes, line by line, in the output of the cluster command.

/** The lines of a byte stream. */
async function* streamLines(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
  if (rest !== "") yield rest;
}

/** Makes a log line readable. Null if it is below a warning and `verbose` is false. Other lines are all shown. */
export function formatChildLine(node: string, line: string, verbose: boolean): string | null {
  if (line.trim() === "") return null;
  const entry = parseLogLine(line);
  if (entry === null) return `${node} | ${line}`;
  return entry.level < LOG_WARN && !verbose ? null : `${node} | ${readableEntry(entry)}`;
}

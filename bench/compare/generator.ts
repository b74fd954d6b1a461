/**
 * The load generator for the traffic and the protocols that standard-generator.ts cannot send. Each connection sends
 * `depth` requests and waits for their replies. With a `rate`, requests are due at fixed times, and their latency counts
 * from then: a stall also shows in the requests that it held back.
 */
import { build } from "hdr-histogram-js";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";
import { Random } from "../../src/core/random.ts";
import type { Server } from "../support/servers.ts";
import { type CompoundName, type Dialect, memcached, type NewDialect, resp, respCompound, SCRIPT } from "./dialects.ts";
import { etcd } from "./etcd-dialect.ts";
import { type MixName, randomValue, type Workload } from "./workload.ts";

const DIALECTS = { resp, memcached, etcd };
const SILENCE_SECONDS_MAX = 60;

export interface Traffic {
  readonly mix: MixName;
  /** Sent in place of the operations of the mix, which then only chooses the keys. */
  readonly compound?: CompoundName;
  /** The same traffic as a command of valkey-benchmark. That program then sends it to a server that speaks RESP. */
  readonly command?: string | undefined;
  readonly clients: number;
  readonly depth: number;
  /** The run ends at the first of these limits. */
  readonly seconds?: number;
  readonly requests?: number;
  /** Requests a second; by default as many as the server answers. */
  readonly rate?: number;
  /** Of the latencies at a `rate`; 99 by default. */
  readonly percentile?: number;
}

export interface Target extends Pick<Server, "protocol" | "ports"> {
  readonly valueBytes: number;
}

export interface Generated {
  readonly requests: number;
  readonly rate: number;
  /** The latency at the traffic's percentile. It is measured only with a `rate`. */
  readonly tailMs: number;
  /** Of one core. Near 1, the generator may be the limit. */
  readonly generatorShare: number;
  /** The program that has sent the requests, if this generator has not. */
  readonly program?: string;
}

export async function generate(target: Target, workload: Workload, traffic: Traffic): Promise<Generated> {
  const value = randomValue(target.valueBytes, new Random(3));
  const { compound } = traffic;
  const draw = (): number => workload.nextKey("update");
  const newDialect = compound === undefined ? DIALECTS[target.protocol](value) : respCompound(compound, value, draw);
  if (compound === "script") for (const port of target.ports) await loadScript(port);
  workload.use(traffic.mix);
  const run = new Run(workload, traffic);
  using open = new DisposableStack();
  for (let i = 0; i < traffic.clients; i++) {
    const socket = await connect(target.ports[i % target.ports.length]!, run, newDialect);
    open.defer(() => socket.terminate());
  }
  return await run.measure();
}

export async function loadScript(port: number): Promise<void> {
  using client = await RespClient.connect({ targets: parseTargets(`127.0.0.1:${port}`), protocol: 2 });
  await client.command("SCRIPT", "LOAD", SCRIPT);
}

function connect(port: number, run: Run, newDialect: NewDialect): Promise<Bun.Socket<Client>> {
  return Bun.connect<Client>({
    hostname: "127.0.0.1",
    port,
    socket: {
      open(socket) {
        socket.setNoDelay(true);
        socket.data = new Client(socket, run, newDialect);
        run.idle.push(socket.data);
      },
      data: (socket, chunk) => socket.data.receive(chunk),
      drain: (socket) => socket.data.flush(),
      error: (_, error) => run.end.resolve(error),
      close: () => run.end.resolve(new Error("the server closed a connection")),
    },
  });
}

class Run {
  readonly workload: Workload;
  readonly traffic: Traffic;
  readonly idle: Client[] = [];
  readonly end = Promise.withResolvers<Error | null>();
  readonly #latencies = build();
  #startMs = 0;
  #sent = 0;
  #silentSeconds = 0;

  constructor(workload: Workload, traffic: Traffic) {
    this.workload = workload;
    this.traffic = traffic;
  }

  async measure(): Promise<Generated> {
    const before = process.cpuUsage();
    this.#startMs = performance.now();
    using _pace = this.traffic.rate === undefined ? null : setInterval(() => this.#sendDue(), 1);
    using _watchdog = setInterval(() => {
      if (++this.#silentSeconds > SILENCE_SECONDS_MAX) this.end.resolve(new Error("the server does not answer"));
    }, 1000);
    this.#sendDue();
    const failure = await this.end.promise;
    if (failure !== null) throw failure;
    const seconds = (performance.now() - this.#startMs) / 1000;
    const { user, system } = process.cpuUsage(before);
    return {
      requests: this.#sent,
      rate: this.#sent / seconds,
      tailMs: this.#latencies.getValueAtPercentile(this.traffic.percentile ?? 99) / 1000,
      generatorShare: (user + system) / 1e6 / seconds,
    };
  }

  answered(client: Client, dueMs: number): void {
    if (this.traffic.rate !== undefined) {
      this.#latencies.recordValue(Math.round((performance.now() - this.#startMs - dueMs) * 1000));
    }
    this.#silentSeconds = 0;
    this.idle.push(client);
    this.#sendDue();
  }

  #sendDue(): void {
    const { clients, depth, rate, seconds = Infinity, requests = Infinity } = this.traffic;
    const nowMs = performance.now() - this.#startMs;
    while (this.idle.length > 0) {
      const dueMs = rate === undefined ? nowMs : (this.#sent * 1000) / rate;
      if (this.#sent >= requests || (this.#sent > 0 && dueMs >= seconds * 1000)) {
        if (this.idle.length === clients) this.end.resolve(null);
        return;
      }
      if (dueMs > nowMs) return;
      const count = Math.min(depth, requests - this.#sent);
      this.#sent += count;
      this.idle.pop()!.send(count, dueMs);
    }
  }
}

class Client {
  readonly #socket: Bun.Socket<Client>;
  readonly #run: Run;
  readonly #dialect: Dialect;
  readonly #batch: Buffer;
  /** Keys that the last batch read in order to modify them. The next one writes them. */
  readonly #modified: number[] = [];
  readonly #inserted: number[] = [];
  #length = 0;
  #written = 0;
  #outstanding = 0;
  #dueMs = 0;

  constructor(socket: Bun.Socket<Client>, run: Run, newDialect: NewDialect) {
    this.#socket = socket;
    this.#run = run;
    this.#dialect = newDialect((bytes) => socket.write(bytes));
    this.#batch = Buffer.allocUnsafe(run.traffic.depth * this.#dialect.requestBytes);
  }

  send(count: number, dueMs: number): void {
    const { workload } = this.#run;
    const owed = Math.min(count, this.#modified.length);
    let length = 0;
    for (let i = 0; i < owed; i++) length = this.#dialect.encode(this.#batch, length, true, this.#modified.pop()!);
    for (let i = owed; i < count; i++) {
      const operation = workload.nextOperation();
      const key = workload.nextKey(operation);
      if (operation === "modify") this.#modified.push(key);
      if (operation === "insert") this.#inserted.push(key);
      length = this.#dialect.encode(this.#batch, length, operation === "update" || operation === "insert", key);
    }
    this.#length = length;
    this.#written = 0;
    this.#outstanding = count;
    this.#dueMs = dueMs;
    this.flush();
  }

  flush(): void {
    const left = this.#length - this.#written;
    if (left > 0) this.#written += Math.max(0, this.#socket.write(this.#batch, this.#written, left));
  }

  receive(chunk: Buffer): void {
    const count = this.#dialect.receive(chunk);
    this.#outstanding -= count;
    if (count === 0 || this.#outstanding > 0) return;
    while (this.#inserted.length > 0) this.#run.workload.acknowledgeInsert(this.#inserted.pop()!);
    this.#run.answered(this, this.#dueMs);
  }
}

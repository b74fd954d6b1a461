/**
 * The clients of one bucket during one fault, on keys of their own. Each node has a pipelining writer, a consumer that
 * waits in BRPOP, and a contender whose scripts use a key that all writers change. One node also gets increments through
 * REST and gRPC.
 */
import { mayPass } from "../../../src/cli/resp/resp-client.ts";
import { type Reply, replyText, textsOf } from "../../../src/cli/resp/reply.ts";
import { Random } from "../../../src/core/random.ts";
import { requester } from "../../server/http/served.ts";
import { grpcClient } from "../ports/grpc-client.ts";
import type { TestCluster } from "../test-cluster.ts";
import { type Access, counterProblems, listProblems, type Outcome, type Problem, type Push } from "./history.ts";
import { longest, NO_PAUSE, type Pause, PipelinedConnection } from "./pipelined-connection.ts";
import { contendedSteps, type Keys, pop, randomSteps, type Step } from "./steps.ts";

const COUNTERS_OF_CLIENT = 4;
const BATCHES_IN_FLIGHT = 2;
const CHOICES_IN_BATCH_MAX = 4;
const THINK_MS_MAX = 120;

/** What happens to a node's process. It decides what a missing reply means. */
export type Fate = "survives" | "killed" | "stopped";

export interface LoadShape {
  readonly bucket: string;
  readonly keyPrefix: string;
  readonly seed: number;
  /** By node. */
  readonly fates: readonly Fate[];
}

interface Client {
  readonly name: string;
  readonly node: number;
  readonly connection: PipelinedConnection;
  batchCount: number;
}

/** The sum, or an error with the advice to retry. */
type Increment = (key: string) => Promise<number | { readonly text: string; readonly retry: string }>;

export class BucketLoad {
  /** Clients do not pause between batches while this is set, so that a fault meets many unanswered requests. */
  isHurried = false;
  answeredCount = 0;
  readonly #cluster: TestCluster;
  readonly #shape: LoadShape;
  readonly #random: Random;
  readonly #writers: Client[] = [];
  readonly #contenders: Client[] = [];
  readonly #consumers: Client[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #problems: Problem[] = [];
  readonly #accesses = new Map<string, Access[]>();
  readonly #pushes = new Map<string, Push[]>();
  /** By key and client. */
  readonly #popped = new Map<string, Map<string, string[]>>();
  #elementCount = 0;
  #isOver = false;

  private constructor(cluster: TestCluster, shape: LoadShape) {
    this.#cluster = cluster;
    this.#shape = shape;
    this.#random = new Random(shape.seed);
  }

  static async start(cluster: TestCluster, shape: LoadShape): Promise<BucketLoad> {
    const load = new BucketLoad(cluster, shape);
    await Promise.all(cluster.nodes.map((node) => load.#startClients(node)));
    const survivors = cluster.nodes.filter((node) => shape.fates[node] === "survives");
    load.#loops.push(load.#useHttp(survivors[load.#random.u32() % survivors.length]!));
    return load;
  }

  /** The returned function tells whether the writers of these nodes have had answers to batches sent after this call. */
  progressOf(nodes: readonly number[]): () => boolean {
    const writers = this.#writers.filter(({ node }) => nodes.includes(node));
    const wanted = writers.map(({ batchCount }) => batchCount + BATCHES_IN_FLIGHT + 1);
    return () => writers.every(({ batchCount, connection }, i) => batchCount >= wanted[i]! || !connection.isOpen);
  }

  /** The longest time since the last call for which such a client of these nodes waited without any reply. */
  takePause(nodes: readonly number[], role: "writer" | "contender"): Pause {
    const clients = (role === "writer" ? this.#writers : this.#contenders).filter(({ node }) => nodes.includes(node));
    const pause = longest(clients.map(({ connection }) => connection.longestPause));
    for (const { connection } of clients) connection.longestPause = NO_PAUSE;
    return pause;
  }

  /** Sends nothing more, and waits for the outstanding replies. Those that take longer count as unanswered. */
  async finish(waitMsMax: number): Promise<void> {
    this.#isOver = true;
    const closeAll = (): void => {
      for (const { connection } of [...this.#writers, ...this.#contenders, ...this.#consumers]) connection.close();
    };
    using _timer = setTimeout(closeAll, waitMsMax);
    await Promise.all(this.#loops).finally(closeAll);
  }

  /** Reads the final values, after `finish`. */
  async problems(): Promise<Problem[]> {
    using client = await this.#cluster.client([0]);
    const read = async (...words: string[]): Promise<Reply> => {
      let reply = await client.command(...words);
      for (let attempt = 0; attempt < 10 && mayPass(reply); attempt++) reply = await client.command(...words);
      if (reply.kind === "error") throw new Error(`${words.join(" ")}: ${reply.code} ${reply.message}`);
      return reply;
    };
    await read("USE", this.#shape.bucket);
    const ofLists = [...this.#pushes].map(async ([key, pushes]) => {
      const left = textsOf(await read("LRANGE", key, "0", "-1")).reverse();
      return listProblems(key, pushes, [...(this.#popped.get(key)?.values() ?? []), left]);
    });
    const ofCounters = [...this.#accesses].map(async ([key, accesses]) => {
      const isList = this.#pushes.has(key);
      const problems = counterProblems(key, accesses, Number(replyText(await read(isList ? "LLEN" : "GET", key))));
      // The check of the list has counted its lost and repeated elements.
      return problems.filter(({ kind }) => !isList || kind === "out of order");
    });
    return [...this.#problems, ...(await Promise.all([...ofLists, ...ofCounters])).flat()];
  }

  async #startClients(node: number): Promise<void> {
    const { keyPrefix, fates } = this.#shape;
    const own = `${keyPrefix}n${node + 1}:`;
    const keys: Keys = {
      counters: Array.from({ length: COUNTERS_OF_CLIENT }, (_, i) => `${own}counter${i}`),
      journal: `${own}journal`,
      inbox: `${own}inbox`,
      sharedCounter: `${keyPrefix}counter`,
      queue: `${keyPrefix}queue`,
    };
    // An element that a killed node has popped may be lost, so the clients of such a node do not pop.
    const mayPop = fates[node] !== "killed";
    const writer = await this.#connect("writer", node);
    this.#writers.push(writer);
    for (let i = 0; i < BATCHES_IN_FLIGHT; i++) this.#loops.push(this.#write(writer, keys, mayPop));
    const contender = await this.#connect("contender", node);
    this.#contenders.push(contender);
    this.#loops.push(this.#contend(contender, contendedSteps(`${own}contender`, keys.sharedCounter)));
    if (!mayPop) return;
    const consumer = await this.#connect("consumer", node);
    this.#consumers.push(consumer);
    this.#loops.push(this.#consume(consumer, keys.queue));
  }

  async #connect(role: string, node: number): Promise<Client> {
    const connection = await PipelinedConnection.open(this.#cluster.clientPorts[node]!);
    const [reply] = await connection.send([["USE", this.#shape.bucket]]);
    if (reply?.kind !== "status") throw new Error(`n${node + 1} refused the bucket: ${JSON.stringify(reply)}`);
    return { name: `${role} at n${node + 1}`, node, connection, batchCount: 0 };
  }

  async #write(client: Client, keys: Keys, mayPop: boolean): Promise<void> {
    while (!this.#isOver && client.connection.isOpen) {
      const choose = (): Step[] => randomSteps(this.#random, keys, `e${++this.#elementCount}`);
      const steps = Array.from({ length: 1 + (this.#random.u32() % CHOICES_IN_BATCH_MAX) }, choose).flat();
      await this.#exchange(client, mayPop ? steps : steps.filter(({ name }) => name !== "BRPOP"));
      await this.#think();
    }
  }

  async #contend(client: Client, steps: readonly Step[]): Promise<void> {
    while (!this.#isOver && client.connection.isOpen) {
      await this.#exchange(client, steps);
      await this.#think(4 * THINK_MS_MAX);
    }
  }

  async #consume(client: Client, queue: string): Promise<void> {
    while (!this.#isOver && client.connection.isOpen) await this.#exchange(client, [pop(queue)]);
  }

  async #think(msMax = THINK_MS_MAX): Promise<void> {
    const untilMs = performance.now() + (this.#random.u32() % msMax);
    while (!this.isHurried && performance.now() < untilMs) await Bun.sleep(10);
  }

  /** Batches of a connection end in the order in which they were sent, so the history has that order too. */
  async #exchange(client: Client, steps: readonly Step[]): Promise<void> {
    const replies = await client.connection.send(steps.flatMap(({ requests }) => requests));
    let previous: Outcome | null = null;
    for (const step of steps) {
      const reply = replies.splice(0, step.requests.length).at(-1)!;
      if (step.name === "BRPOP" && reply?.kind === "null" && previous === "done") {
        this.#problems.push({ kind: "out of order", text: `${client.name} got null from BRPOP behind its own LPUSH` });
      }
      previous = this.#outcomeOf(client, step, reply);
      this.#record(client.name, step, previous, reply);
    }
    client.batchCount++;
  }

  #outcomeOf({ name, node }: Client, step: Step, reply: Reply | null): Outcome {
    const fate = this.#shape.fates[node];
    if (reply === null) {
      if (fate === "survives") this.#problems.push({ kind: "unanswered", text: `${name}, ${step.name}` });
      return fate === "stopped" ? "never" : "maybe";
    }
    const error = [reply, ...("items" in reply ? reply.items : [])].find((one) => one.kind === "error");
    if (error === undefined) {
      this.answeredCount++;
      return "done";
    }
    this.#problems.push({ kind: "error replies", text: `${name}, ${step.name}: ${error.code} ${error.message}` });
    return error === reply && error.code !== "UNKNOWN" ? "never" : "maybe";
  }

  #record(client: string, { name, effects }: Step, outcome: Outcome, reply: Reply | null): void {
    const items = reply === null ? [] : reply.kind === "array" ? reply.items : [reply];
    for (const [i, effect] of effects.entries()) {
      const { kind, key } = effect;
      if ("element" in effect) this.#pushes.getOrInsert(key, []).push({ client, element: effect.element, outcome });
      if (kind === "pop" && reply?.kind === "array") {
        this.#popped.getOrInsert(key, new Map()).getOrInsert(client, []).push(textsOf(reply)[1]!);
      }
      if (kind === "pop" || kind === "push") continue;
      const value = items[i] === undefined ? Number.NaN : Number(replyText(items[i]));
      this.#accesses.getOrInsert(key, []).push({ client, command: name, isWrite: kind !== "read", outcome, value });
    }
  }

  async #useHttp(node: number): Promise<void> {
    const { bucket } = this.#shape;
    const address = this.#cluster.httpAddressOf(node);
    const ask = requester(address);
    const grpc = grpcClient(address);
    const byRest: Increment = async (key) => {
      const { json } = await ask(`POST /v1/buckets/${bucket}/keys/${key}/increment`);
      return json.error === undefined ? Number(json.value) : { text: json.error.message, retry: json.error.retry };
    };
    const byGrpc: Increment = async (key) => {
      const reply = await grpc.call("Increment", { bucket, key: Buffer.from(key) });
      return typeof reply === "string" ? { text: reply, retry: reply.split(" ")[2]! } : Number(reply.number);
    };
    const loops = [this.#increment(`REST at n${node + 1}`, byRest), this.#increment(`gRPC at n${node + 1}`, byGrpc)];
    await Promise.all(loops).finally(grpc.close);
  }

  async #increment(client: string, increment: Increment): Promise<void> {
    const key = `${this.#shape.keyPrefix}counter`;
    while (!this.#isOver) {
      const answer = await increment(key);
      const accesses = this.#accesses.getOrInsert(key, []);
      const access = { client, command: "increment", isWrite: true };
      if (typeof answer === "number") {
        this.answeredCount++;
        accesses.push({ ...access, outcome: "done", value: answer });
      } else {
        this.#problems.push({ kind: "error replies", text: `${client}: ${answer.text}` });
        accesses.push({ ...access, outcome: answer.retry === "safe" ? "never" : "maybe", value: Number.NaN });
      }
      await this.#think();
    }
  }
}

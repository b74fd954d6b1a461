/**
 * Loads that a seed combines from the largest examples and from shapes: crowds of connections, deep pipelines,
 * transactions, scripts, many receivers, and each port. All their clients read.
 */
import type { Argument } from "../../src/cli/resp/request.ts";
import type { Random } from "../../src/core/random.ts";
import { type Claim, claimed } from "./claims.ts";
import { COMMAND_EXAMPLES } from "./command-examples.ts";
import { CountingClient, httpRequest } from "./counting-clients.ts";
import { requestExamples, routeExamples, routeUrl } from "./port-examples.ts";
import { argumentsFor, DATA_BYTES, LONG, MANY, type Shape, WIDE } from "./stored-data.ts";

export interface Place {
  readonly client: string;
  readonly http: string;
}

export interface RandomLoad {
  readonly name: string;
  readonly clientCount: number;
  /** Runs one client, and returns its first error. */
  run(place: Place): Promise<string | null>;
}

const CLIENTS_MAX = 3000;
/** The work of any command and of any connection, as bytes. */
const COMMAND_BYTES = 4096;
const CONNECTION_BYTES = 32 * 1024;
/** These need data that the loads do not store, change what others use, or have no end. */
const UNSUITABLE =
  /\$(pin|dump|fresh|sha)|ledger|queues|^(FLUSH|MERGE|MEMBER|SWAPDB|SSUB|SUNSUB|FT\.CREATE)|cluster|indexes|changes|"(watch|\w+Index)"/;

const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);
const workOf = (claim: Claim): number => (claim === "small" ? COMMAND_BYTES : DATA_BYTES);

class LoadMaker {
  readonly #random: Random;
  readonly #workBytes: number;
  readonly #shape: Shape;

  constructor(random: Random, workBytes: number) {
    this.#random = random;
    this.#workBytes = workBytes;
    this.#shape = random.pick([WIDE, MANY]);
  }

  make(): RandomLoad {
    return this.#random.weighted([
      [5, () => this.#example()],
      [3, () => this.#writes()],
      [1, () => this.#receivers()],
      [2, () => this.#route()],
      [1, () => this.#grpc()],
      [2, () => this.#binary()],
    ])();
  }

  #pick<Example>(examples: readonly (readonly [Claim, Example])[]): readonly [Claim, Example] {
    const textOf = (example: Example): string =>
      typeof example === "string" ? example : JSON.stringify(example, (_, part) => (isPlain(part) ? part : null));
    return this.#random.pick(examples.filter(([claim, one]) => claim !== "control" && !UNSUITABLE.test(textOf(one))));
  }

  /** Divides the work among connections. Crowds and deep pipelines are equally likely. */
  #divide(eachBytes: number, depthMax: number): { readonly clientCount: number; readonly depth: number } {
    const count = Math.ceil(this.#workBytes / eachBytes);
    const depth = Math.min(depthMax, Math.round(count ** this.#random.pick([0, 0.5, 0.8])));
    const clientCount = Math.ceil(this.#workBytes / (depth * eachBytes + CONNECTION_BYTES));
    return { clientCount: Math.min(CLIENTS_MAX, clientCount), depth };
  }

  #example(): RandomLoad {
    const [claim, example] = this.#pick(claimed(COMMAND_EXAMPLES));
    const commands = example
      .split("; ")
      .map((text) => text.split(" ").flatMap((word) => argumentsFor(word, this.#shape)));
    return this.#commands(example, commands, workOf(claim));
  }

  #writes(): RandomLoad {
    const valueBytes = this.#random.pick([10, 200, 6000, 100_000, DATA_BYTES]);
    const start = this.#random.pick(["SET text", "HSETEX fields EX 99 FIELDS 1 a", "XADD log MAXLEN 9 * a"]);
    const command = [...start.split(" "), LONG.subarray(0, valueBytes)];
    return this.#commands(`${start} with ${valueBytes} bytes`, [command], COMMAND_BYTES + valueBytes);
  }

  #commands(name: string, commands: Argument[][], eachBytes: number): RandomLoad {
    const way = /MULTI|BEGIN/.test(name) ? "pipeline" : this.#random.pick(["pipeline", "pipeline", "MULTI", "script"]);
    const { clientCount, depth } = this.#divide(eachBytes, way === "MULTI" ? 10_000 : 40_000);
    const scripted = (command: Argument[]): Argument[] => ["EVAL", "return redis.call(unpack(ARGV))", "0", ...command];
    const all = times(depth, () => (way === "script" ? commands.map(scripted) : commands)).flat();
    const sent = [["USE", this.#shape.bucket], ...(way === "MULTI" ? [["MULTI"], ...all, ["EXEC"]] : all)];
    const run = async (place: Place): Promise<string | null> => {
      using client = await CountingClient.open(place.client);
      return (await client.pipeline(sent)()).error;
    };
    return { name: `${name} (${this.#shape.bucket}), ${depth} in a ${way}`, clientCount, run };
  }

  #receivers(): RandomLoad {
    const message = LONG.subarray(0, this.#random.pick([1000, 100_000, 1_000_000]));
    const count = Math.min(CLIENTS_MAX, Math.ceil(this.#workBytes / (message.length + CONNECTION_BYTES)));
    const channel = `channel:${this.#random.u32()}`;
    const run = async (place: Place): Promise<string | null> => {
      using open = new DisposableStack();
      const connect = async (): Promise<CountingClient> => open.use(await CountingClient.open(place.client));
      const [sender, ...receivers] = await Promise.all(times(count + 1, connect));
      await Promise.all(receivers.map((receiver) => receiver.commands(["SUBSCRIBE", channel])()));
      const received = receivers.map((receiver) => receiver.pipeline([], 1)());
      const outcomes = await Promise.all([...received, sender.commands(["PUBLISH", channel, message])()]);
      return outcomes.find(({ error }) => error !== null)?.error ?? null;
    };
    return { name: `PUBLISH of ${message.length} bytes to ${count} receivers`, clientCount: 1, run };
  }

  #route(): RandomLoad {
    const [claim, example] = this.#pick(claimed(routeExamples(WIDE)));
    const [route, , body] = example;
    const run = async ({ http }: Place): Promise<string | null> =>
      (await httpRequest(route.split(" ")[0], routeUrl(http, WIDE.bucket, example), body)()).error;
    return { name: route, clientCount: this.#divide(workOf(claim), 1).clientCount, run };
  }

  #grpc(): RandomLoad {
    const value = Buffer.from(LONG.subarray(0, this.#random.pick([100_000, DATA_BYTES])));
    const message = { bucket: WIDE.bucket, key: btoa("text"), value: value.toBase64() };
    const run = async ({ http }: Place): Promise<string | null> =>
      (await httpRequest("POST", `http://${http}/envelopedb.v1.Database/Put`, message)()).error;
    return { name: `Put of ${value.length} bytes`, clientCount: this.#divide(value.length, 1).clientCount, run };
  }

  #binary(): RandomLoad {
    const [claim, requests] = this.#pick(claimed(requestExamples(WIDE)));
    const run = async (place: Place): Promise<string | null> => {
      using client = await CountingClient.openBinary(place.client);
      for (const request of requests) {
        const { error } = await client.request(request)();
        if (error !== null) return error;
      }
      return null;
    };
    return { name: `binary ${requests.at(-1).type}`, clientCount: this.#divide(workOf(claim), 1).clientCount, run };
  }
}

function isPlain(part: unknown): boolean {
  return typeof part !== "bigint" && !(part instanceof Uint8Array);
}

/** One to three loads, which together send, read or copy about `workBytes`. */
export function randomLoads(random: Random, workBytes: number): RandomLoad[] {
  const count = random.between(1, 3);
  return times(count, () => new LoadMaker(random, workBytes / count).make());
}

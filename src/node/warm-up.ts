/**
 * Gets the code of SET and GET compiled before a server accepts its first client, which would otherwise wait for the
 * interpreter and share the cores with the compiler. A scratch node serves a short load in the threads that the real
 * node uses next. Its files and its network are in memory, and its log is discarded, so it leaves no trace. It has
 * default settings, so it reads no key or password, and contacts no peer or collector. Main thread.
 */
import { utf8 } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { Clock } from "../env/clock.ts";
import { MemoryDisk } from "../env/disk/memory-disk.ts";
import type { Environment, Logger } from "../env/environment.ts";
import { MemoryNetwork } from "../env/network/memory-network.ts";
import type { Connection, Network } from "../env/network.ts";
import { type NodeSettings, settingsFrom } from "./config.ts";
import { startNode } from "./start-node.ts";
import { SPARE_THREADS } from "./thread-code.ts";

const PLAN = {
  /**
   * The batches of a client, for each scratch node. The compiler treats an object as a constant while it is the only
   * one of its kind, and would discard that code for the real node. So a first scratch node serves only a few.
   */
  rounds: [5, 500],
  /** A slow machine gets a shorter warm-up instead of a later start. */
  loadMsMax: 500,
};
const CLIENTS = 4;
const THREADS_MS_MAX = 1_000;
const KEYS = 499;
const VALUE = "v".repeat(100);
const KIB = 1024;
const SIZES = {
  valueBytesMax: 64 * KIB,
  memtableBytes: 1024 * KIB,
  segmentBytes: 256 * KIB,
  ringBytes: 64 * KIB,
  rowCacheBytes: 16 * KIB,
};
const SILENT: Logger = { debug() {}, info() {}, warn() {}, error() {} };
const [PLUS, DOLLAR, MINUS] = utf8("+$-");

/**
 * `hasTables` also covers reads from tables. Returns the number of replies. A failure only ends the warm-up: if it
 * matters, the real node meets and reports it too.
 */
export async function warmUp(
  real: NodeSettings,
  outside: Environment,
  hasTables: boolean,
  { rounds, loadMsMax } = PLAN,
): Promise<number> {
  const { clock } = outside;
  const workers = Math.min(real.workers, real.shards);
  const threads = { workers, shards: Math.max(1, workers), compactors: 0 };
  const given = { ...SIZES, ...threads, durability: real.durability, logLevel: "silent" as const };
  let replyCount = 0;
  for (const roundCount of rounds) {
    const network = new MemoryNetwork(clock);
    const environment = { ...outside, log: SILENT, network, disk: new MemoryDisk() };
    const node = await startNode(settingsFrom(given, "the warm-up", 1), environment).catch((cause) => {
      if (!(cause instanceof EnvelopeError)) throw cause;
      outside.log.debug("the warm-up has failed", { why: cause.message });
      return null;
    });
    if (node === null) break;
    const endMs = clock.monotonicMs() + loadMsMax;
    const run = async (batches: Iterator<string[]>): Promise<void> => {
      const count = await send(network, node.clientAddress, batches, clock, endMs);
      replyCount += count;
    };
    if (hasTables) await run(tableBatches());
    await Promise.all(Array.from({ length: CLIENTS }, (_, client) => run(batchesOf(client, roundCount, hasTables))));
    await node.stop();
    const lastMs = clock.monotonicMs() + THREADS_MS_MAX;
    while (SPARE_THREADS.length < workers && clock.monotonicMs() < lastMs) {
      await new Promise<void>((resolve) => clock.after(1, resolve));
    }
  }
  return replyCount;
}

function* tableBatches(): Generator<string[]> {
  yield Array.from({ length: KEYS }, (_, i) => command("SET", `old:${i}`, VALUE));
  yield [command("FLUSH")];
}

/** Mostly single commands, because the code that runs once in a turn needs many turns. A third of them are reads. */
function* batchesOf(client: number, roundCount: number, hasTables: boolean): Generator<string[]> {
  for (let round = 0; round < roundCount; round++) {
    const batch = [];
    for (let i = round % 16 === client ? 8 : 1; i > 0; i--) {
      const number = (round * 37 + client * 100 + i) % KEYS;
      const prefix = hasTables && round % 12 !== 0 ? "old" : "key";
      batch.push(round % 3 === 0 ? command("GET", `${prefix}:${number}`) : command("SET", `key:${number}`, VALUE));
    }
    yield batch;
  }
}

function command(...words: string[]): string {
  let text = `*${words.length}\r\n`;
  for (const word of words) text += `$${word.length}\r\n${word}\r\n`;
  return text;
}

/** Sends each batch when the last one is answered, until `endMs` or an error. Returns the number of replies. */
function send(network: Network, address: string, batches: Iterator<string[]>, clock: Clock, endMs: number) {
  const { promise, resolve } = Promise.withResolvers<number>();
  let [sent, answered] = [0, 0];
  const sendNext = (connection: Connection): void => {
    const { value: batch } = batches.next();
    if (batch === undefined) return connection.terminate();
    const bytes = utf8(batch.join(""));
    sent += batch.length;
    connection.write(bytes, 0, bytes.length);
  };
  const opened = (connection: Connection) => {
    const timer = clock.after(Math.max(0, endMs - clock.monotonicMs()), () => connection.terminate());
    const onData = (bytes: Uint8Array): void => {
      if (bytes[0] === MINUS) return connection.terminate();
      // No value contains the first byte of a reply.
      for (let i = 0; i < bytes.length; i++) if (bytes[i] === PLUS || bytes[i] === DOLLAR) answered += 1;
      if (answered === sent) sendNext(connection);
    };
    const onClose = (): void => {
      timer.cancel();
      resolve(answered);
    };
    sendNext(connection);
    return { onData, onDrain: () => undefined, onClose };
  };
  network.dial(address, opened, () => resolve(0));
  return promise;
}

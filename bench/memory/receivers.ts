/** Loads in which many clients get the same bytes, or compute with much memory. */
import { encodeRequest } from "../../src/cli/resp/request.ts";
import { type Client, converse, exchangeOf, type Load } from "./exchange.ts";

const MESSAGE = Buffer.alloc(1_000_000, "a long message ");
const LONG_VALUE = Buffer.alloc(8 * 1024 * 1024, "a long value ");
const ITEM_COUNT = 40_000;
const OK = "+OK\r\n";

/** The last subscriber publishes the messages, in one pipeline. */
function messages(messageCount: number): (port: number) => Promise<Client> {
  return async (port) => {
    let [startedCount, subscribedCount] = [0, 0];
    const delivery = encodeRequest(["message", "news", MESSAGE]);
    const deliveries = { requests: Buffer.alloc(0), replies: Buffer.concat(Array(messageCount).fill(delivery)) };
    const subscription = exchangeOf([["SUBSCRIBE", "news"], "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n"]);
    return async () => {
      startedCount += 1;
      let published: Promise<void> | undefined;
      const begin = (): void => {
        if (++subscribedCount < startedCount) return;
        const step = [["PUBLISH", "news", MESSAGE], `:${subscribedCount}\r\n`] as const;
        published = converse(port, exchangeOf(...Array<typeof step>(messageCount).fill(step)));
        startedCount = subscribedCount = 0;
      };
      await converse(port, subscription, { ...deliveries, begin });
      await published;
    };
  };
}

/** Each script decodes 1.4 MB of JSON. */
async function scripts(port: number): Promise<Client> {
  const json = JSON.stringify(Array.from({ length: ITEM_COUNT }, (_, id) => ({ id, name: "item", tags: [1] })));
  const script = "local items = cjson.decode(ARGV[1]) redis.call('SET', KEYS[1], #items) return #items";
  return (number) => converse(port, exchangeOf([["EVAL", script, "1", `count:${number}`, json], `:${ITEM_COUNT}\r\n`]));
}

/** Each client asks for the history of a long value by REST, and reads only the beginning of the reply. */
async function history(port: number, httpAddress: string): Promise<Client> {
  const create = "BUCKET CREATE history HISTORY 1h".split(" ");
  await converse(port, exchangeOf([create, OK], [["USE", "history"], OK], [["SET", "long", LONG_VALUE], OK]));
  const request = "GET /v1/buckets/history/keys/long/history HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
  const httpPort = Number(httpAddress.split(":")[1]);
  const sockets: Bun.Socket[] = [];
  const answers: Promise<string>[] = [];
  return async () => {
    const { promise, resolve } = Promise.withResolvers<string>();
    answers.push(promise);
    const data = (socket: Bun.Socket, bytes: Buffer): void => {
      socket.pause();
      resolve(bytes.toString("latin1", 0, 400));
    };
    const close = (): void => resolve("the node closed the connection");
    sockets.push(await Bun.connect({ hostname: "127.0.0.1", port: httpPort, socket: { data, close } }));
    sockets.at(-1)!.write(request);
    const head = await promise;
    await Promise.all(answers);
    for (const socket of sockets.splice(0)) socket.terminate();
    if (!head.startsWith("HTTP/1.1 200")) throw new Error(`${head.split("\r\n")[0]} ${head.split("\r\n").at(-1)}`);
  };
}

export const RECEIVER_LOADS: Readonly<Record<string, Load>> = {
  message: { clientCount: 500, planMib: 512, nodeCount: 1, prepare: messages(1) },
  messages: { clientCount: 20, planMib: 512, nodeCount: 1, prepare: messages(150) },
  scripts: { clientCount: 32, planMib: 512, nodeCount: 1, prepare: scripts },
  history: { clientCount: 500, planMib: 512, nodeCount: 1, prepare: history },
};

/** A RESP connection whose replies are plain values; an error is its text with a "-" before it. */
import Redis from "ioredis";

export interface TextClient extends Disposable {
  (line: string): Promise<unknown>;
  locks(): Promise<Record<string, unknown>[]>;
}

export function textClient(address: string): TextClient {
  const redis = new Redis(address, { protocol: 2, enableReadyCheck: false, retryStrategy: null });
  const send = (line: string): Promise<unknown> => {
    const [name = "", ...words] = line.split(" ");
    return redis.call(name, words).catch((error: Error) => `-${error.message}`);
  };
  const locks = async (): Promise<Record<string, unknown>[]> =>
    ((await redis.call("LOCKS")) as unknown[][]).map((row) =>
      Object.fromEntries(row.flatMap((name, i) => (i % 2 === 0 ? [[name, row[i + 1]]] : []))),
    );
  return Object.assign(send, { locks, [Symbol.dispose]: () => redis.disconnect() });
}

export async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isTrue())) await Bun.sleep(5);
}

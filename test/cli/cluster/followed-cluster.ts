/** Starts a cluster by the command line, on free ports, and waits for its output. */
import { connect } from "node:net";

/** These ports lie above the blocks of test/process/free-ports.ts, and below those that the system chooses. */
const BASE_PORT_MIN = 26_000;
const BASE_PORT_RANGE = 6_500;

export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1" });
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}

/** A base port of which all nine ports are free. */
export async function freeBasePort(): Promise<number> {
  for (;;) {
    const base = BASE_PORT_MIN + Math.floor(Math.random() * BASE_PORT_RANGE);
    const ports = [0, 100, 200].flatMap((offset) => [0, 1, 2].map((i) => base + offset + i));
    const taken = await Promise.all(ports.map(isListening));
    if (!taken.includes(true)) return base;
  }
}

/** The text of a stream so far, and a wait for something to appear in it. */
export function follow(stream: ReadableStream<Uint8Array>): { until(pattern: RegExp): Promise<RegExpExecArray> } {
  let text = "";
  let ended = false;
  let wake: () => void = () => undefined;
  const read = async (): Promise<void> => {
    for await (const chunk of stream) {
      text += new TextDecoder().decode(chunk);
      wake();
    }
    ended = true;
    wake();
  };
  void read();
  return {
    until: async (pattern) => {
      for (;;) {
        const found = pattern.exec(text);
        if (found !== null) return found;
        if (ended) throw new Error(`no ${pattern} in:\n${text}`);
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    },
  };
}

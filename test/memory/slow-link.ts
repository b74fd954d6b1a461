/** A proxy with the rate of a real network. On loopback, a request arrives in one piece and a reply leaves at once. */
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export interface Pace {
  /** Each connection passes so many bytes in each direction, and then pauses. */
  pieceBytes: number;
  pauseMs: number;
}

export interface SlowLink extends Disposable {
  readonly address: string;
}

async function forward(from: Socket, to: Socket, pace: Pace): Promise<void> {
  for await (const bytes of from) {
    for (let at = 0; at < bytes.length && !to.destroyed; ) {
      const piece = bytes.subarray(at, at + pace.pieceBytes);
      at += piece.length;
      await new Promise((resolve) => to.write(piece, resolve));
      await Bun.sleep((pace.pauseMs * piece.length) / pace.pieceBytes);
    }
  }
  to.end();
}

/** The caller may change the pace later. */
export async function slowLink(address: string, pace: Pace): Promise<SlowLink> {
  const sockets = new Set<Socket>();
  const options = { host: "127.0.0.1", allowHalfOpen: true, noDelay: true };
  const server = createServer(options, (client) => {
    const node = connect({ ...options, port: Number(address.split(":")[1]) });
    sockets.add(client).add(node);
    forward(client, node, pace).catch(() => node.destroy());
    forward(node, client, pace).catch(() => client.destroy());
  });
  await new Promise<void>((resolve) => server.listen({ host: options.host, port: 0, backlog: 4096 }, resolve));
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

/**
 * Ports that stay free while their node is down. They lie below the range from which the system chooses, in blocks. A process
 * reserves a block by listening on its first port, so tests that run side by side never get the same ports.
 */
const FIRST_PORT = 10_000;
const BLOCK_PORTS = 100;
const BLOCK_COUNT = 160;

const reservations: unknown[] = [];
let nextPort = 0;

/** Null if the port is in use. */
function listenOn(port: number) {
  try {
    return Bun.listen({ hostname: "127.0.0.1", port, exclusive: true, socket: { data: () => undefined } });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "EADDRINUSE") return null;
    throw cause;
  }
}

function reserveBlock(): number {
  for (let i = 0; i < BLOCK_COUNT; i++) {
    const listener = listenOn(FIRST_PORT + ((process.pid + i) % BLOCK_COUNT) * BLOCK_PORTS);
    if (listener === null) continue;
    listener.unref();
    reservations.push(listener);
    return listener.port;
  }
  throw new Error("all blocks of ports are reserved");
}

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (; ports.length < count; nextPort++) {
    if (nextPort % BLOCK_PORTS === 0) nextPort = reserveBlock() + 1;
    using probe = listenOn(nextPort);
    if (probe !== null) ports.push(nextPort);
  }
  return ports;
}

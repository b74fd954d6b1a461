/** The guarantees of real sockets on which protocols rely, with and without TLS. */
import { describe, expect, spyOn, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { createAuthority } from "../../../src/cli/security/certificate-authority.ts";
import type { Connection, ConnectionHandler, Network } from "../../../src/env/network.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { RealClock } from "../../../src/env/real-clock.ts";
import { fixedCredentials } from "../../../src/env/credentials.ts";
import { RealNetwork } from "../../../src/env/network/real-network.ts";
import { TlsNetwork } from "../../../src/env/network/tls-network.ts";
import { dialHost } from "../../../src/env/network/dial-host.ts";
import { keepaliveSeconds, SHOWS_KEEPALIVE } from "../../keepalive-timer.ts";

/** More than the runtime's own queue holds. */
const CROWD_COUNT = 600;
const QUEUE_LIMIT = "/proc/sys/net/core/somaxconn";
const QUEUES_CROWD = existsSync(QUEUE_LIMIT) && Number(readFileSync(QUEUE_LIMIT, "utf8")) >= CROWD_COUNT;

const authority = await createAuthority("a house", 1, Date.now());
const own = await authority.issue({
  commonName: "both ends",
  hosts: ["127.0.0.1", "localhost"],
  purposes: ["server", "client"],
  days: 1,
  fromMs: Date.now(),
});
const underTls = new TlsNetwork(new RealClock(), {
  credentials: fixedCredentials({ ...own, authority: authority.certificate }),
  callers: "required",
  checksHost: true,
  objection: () => null,
  handshakesMax: 8,
  refused: () => undefined,
});

class Ear implements ConnectionHandler {
  readonly chunks: Uint8Array[] = [];
  byteCount = 0;
  drains = 0;
  closes = 0;
  #waiting: { ready: () => boolean; resolve: () => void }[] = [];

  onData(bytes: Uint8Array): void {
    this.chunks.push(bytes);
    this.byteCount += bytes.length;
    this.#look();
  }

  onDrain(): void {
    this.drains += 1;
    this.#look();
  }

  onClose(): void {
    this.closes += 1;
    this.#look();
  }

  until(ready: () => boolean): Promise<void> {
    if (ready()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ ready, resolve }));
  }

  #look(): void {
    this.#waiting = this.#waiting.filter(({ ready, resolve }) => {
      if (!ready()) return true;
      resolve();
      return false;
    });
  }
}

interface Pair {
  client: Connection;
  clientEar: Ear;
  server: Connection;
  serverEar: Ear;
  close(): void;
}

async function connectedPair(network: Network): Promise<Pair> {
  const serverEar = new Ear();
  const clientEar = new Ear();
  const accepted = Promise.withResolvers<Connection>();
  const listener = network.listen("127.0.0.1:0", (connection) => {
    accepted.resolve(connection);
    return serverEar;
  });
  const dialed = Promise.withResolvers<Connection>();
  network.dial(
    `127.0.0.1:${listener.port}`,
    (connection) => {
      dialed.resolve(connection);
      return clientEar;
    },
    (reason) => dialed.reject(new Error(reason)),
  );
  const client = await dialed.promise;
  const server = await accepted.promise;
  return { client, clientEar, server, serverEar, close: () => listener.close() };
}

describe.each([
  ["without TLS", new RealNetwork(new RealClock())],
  ["under TLS", underTls],
] as const)("%s", (_, network: Network) => {
  test("a large stream arrives whole through partial writes and drains, and shutdown sends all of it", async () => {
    const { client, clientEar, serverEar, close } = await connectedPair(network);
    const total = 8 << 20;
    const bytes = new Uint8Array(total).map((_, i) => i % 251);
    let sent = 0;
    while (sent < total) {
      const drains = clientEar.drains;
      const taken = client.write(bytes, sent, total - sent);
      expect(taken).toBeGreaterThanOrEqual(0);
      sent += taken;
      if (sent < total && taken === 0) await clientEar.until(() => clientEar.drains > drains);
    }
    client.shutdown();
    expect(client.write(bytes, 0, 1)).toBe(-1);
    await serverEar.until(() => serverEar.closes === 1);
    expect(serverEar.byteCount).toBe(total);
    expect(Buffer.concat(serverEar.chunks).equals(bytes)).toBe(true);
    await clientEar.until(() => clientEar.closes === 1);
    close();
  });

  test.if(QUEUES_CROWD)("a crowd can connect while the thread accepts nobody", () => {
    const listener = network.listen("127.0.0.1:0", () => new Ear());
    const crowd = `
      const target = { hostname: "127.0.0.1", port: ${listener.port}, socket: { data() {} } };
      for (let i = 0; i < ${CROWD_COUNT}; i++) await Bun.connect(target);
      process.exit(0);`;
    const { exitCode } = Bun.spawnSync([process.execPath, "-e", crowd], { timeout: 20_000 });
    listener.close();
    expect(exitCode).toBe(0);
  });

  test("onClose comes once on both sides and never from inside terminate", async () => {
    const { client, clientEar, serverEar, close } = await connectedPair(network);
    client.terminate();
    expect(clientEar.closes).toBe(0);
    client.terminate();
    client.shutdown();
    await clientEar.until(() => clientEar.closes > 0);
    await serverEar.until(() => serverEar.closes > 0);
    expect(clientEar.closes).toBe(1);
    expect(serverEar.closes).toBe(1);
    close();
  });

  test.if(SHOWS_KEEPALIVE)(
    "after the given silence the system asks whether the other side is still there",
    async () => {
      const { client, server, serverEar, clientEar, close } = await connectedPair(network);
      for (const end of [client, server]) end.keepAlive(300_000);
      client.write(new Uint8Array([1]), 0, 1);
      server.write(new Uint8Array([1]), 0, 1);
      await Promise.all([
        serverEar.until(() => serverEar.byteCount === 1),
        clientEar.until(() => clientEar.byteCount === 1),
      ]);
      const ports = [client, server].map(({ remoteAddress }) => Number(remoteAddress.split(":").at(-1)));
      for (const ends of [ports, ports.toReversed()]) {
        while (keepaliveSeconds(...ends) === null) await Bun.sleep(5);
        expect(keepaliveSeconds(...ends)).toBeWithin(280, 301);
      }
      client.terminate();
      close();
    },
  );

  test("a paused connection hears nothing until it is resumed", async () => {
    const { client, server, serverEar, clientEar, close } = await connectedPair(network);
    server.pause();
    client.write(new Uint8Array([1, 2, 3]), 1, 2);
    server.write(new Uint8Array([9]), 0, 1);
    await clientEar.until(() => clientEar.byteCount === 1);
    expect(serverEar.byteCount).toBe(0);
    server.resume();
    await serverEar.until(() => serverEar.byteCount === 2);
    expect([...serverEar.chunks.flatMap((chunk) => [...chunk])]).toEqual([2, 3]);
    client.terminate();
    close();
  });

  test("a dial that finds nobody fails once, a taken port is a CONFIG error", async () => {
    const listener = network.listen("127.0.0.1:0", () => new Ear());
    expect(() => network.listen(`127.0.0.1:${listener.port}`, () => new Ear())).toThrow(EnvelopeError);
    const port = listener.port;
    listener.close();
    const failed = Promise.withResolvers<string>();
    network.dial(`127.0.0.1:${port}`, () => new Ear(), failed.resolve);
    expect(await failed.promise).toContain(`127.0.0.1:${port}`);
    expect(() => network.listen("nowhere", () => new Ear())).toThrow("host:port");
  });
});

test.each([
  ["without TLS", new RealNetwork(new RealClock())],
  ["with TLS", underTls],
])("every dial asks the resolver, %s", async (_, network) => {
  const listener = network.listen("127.0.0.1:0", () => new Ear());
  using lookUp = spyOn(Bun.dns, "lookup");
  const dial = (...ips: string[]): Promise<string> => {
    if (ips.length === 0) lookUp.mockRejectedValue(new Error("no such name"));
    else lookUp.mockResolvedValue(ips.map((address) => ({ address, family: 4, ttl: 0 })));
    return new Promise((resolve) => {
      const opened = (connection: Connection): Ear => {
        resolve("connected");
        connection.shutdown();
        return new Ear();
      };
      network.dial(`localhost:${listener.port}`, opened, (reason) => resolve(reason.slice(0, 12)));
    });
  };
  const outcomes = [await dial(), await dial("127.0.0.1"), await dial()];
  listener.close();
  expect(outcomes).toEqual(["cannot reach", "connected", "cannot reach"]);
});

test("a dial tries each address that the name has now", async () => {
  using lookUp = spyOn(Bun.dns, "lookup");
  const dialIp = (ip, opened, failed) => (ip === "up" ? opened("connected") : failed(ip));
  const dial = (...ips: string[]) => {
    lookUp.mockResolvedValue(ips.map((address) => ({ address })));
    return new Promise((resolve) => dialHost("name:1", new RealClock(), dialIp, resolve, resolve));
  };
  expect([await dial("down"), await dial("down", "up")]).toEqual(["down", "connected"]);
});

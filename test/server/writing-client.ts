/**
 * A client that writes all its requests before it reads a reply, as pipelines of many libraries do: until it is told to read,
 * it leaves everything in the buffers of the system.
 */
import { type Certificate, createAuthority } from "../../src/cli/security/certificate-authority.ts";
import { fixedCredentials } from "../../src/env/credentials.ts";
import type { Network } from "../../src/env/network.ts";
import { RealClock } from "../../src/env/real-clock.ts";
import { RealNetwork } from "../../src/env/network/real-network.ts";
import { TlsNetwork } from "../../src/env/network/tls-network.ts";

/** A network for a port, and how a client reaches it. */
export interface Wire {
  readonly name: string;
  readonly network: Network;
  readonly tls: Bun.TLSOptions | undefined;
}

/** The same port without TLS and with it. */
export async function wires(): Promise<readonly Wire[]> {
  const authority = await createAuthority("wires", 1, Date.now());
  const hosts = ["127.0.0.1"];
  const own: Certificate = await authority.issue({
    commonName: "port",
    hosts,
    purposes: ["server"],
    days: 1,
    fromMs: Date.now(),
  });
  const underTls = new TlsNetwork(new RealClock(), {
    credentials: fixedCredentials({ ...own, authority: null }),
    callers: "unasked",
    checksHost: false,
    objection: () => null,
    handshakesMax: 8,
    refused: () => undefined,
  });
  return [
    { name: "plain", network: new RealNetwork(new RealClock()), tls: undefined },
    { name: "TLS", network: underTls, tls: { ca: authority.certificate } },
  ];
}

export class WritingClient {
  byteCount = 0;
  isClosed = false;
  readonly #socket: Bun.Socket<undefined>;
  readonly #chunks: Uint8Array[] = [];
  #unsent: Uint8Array = new Uint8Array(0);
  #changed = Promise.withResolvers<void>();

  private constructor(socket: Bun.Socket<undefined>) {
    this.#socket = socket;
  }

  static async open(port: number, tls?: Bun.TLSOptions): Promise<WritingClient> {
    const opened = Promise.withResolvers<void>();
    let client: WritingClient | null = null;
    const socket = await Bun.connect({
      hostname: "127.0.0.1",
      port,
      allowHalfOpen: true,
      ...(tls === undefined ? {} : { tls }),
      socket: {
        open: () => (tls === undefined ? opened.resolve() : undefined),
        handshake: () => opened.resolve(),
        data: (_socket, bytes) => client?.take(bytes),
        drain: () => client?.go(),
        end: () => client?.end(),
        close: () => client?.end(),
        error: () => client?.end(),
      },
    });
    client = new WritingClient(socket);
    await opened.promise;
    return client;
  }

  /** Resolves when the system has taken all of it, or the connection is closed. Nothing is read meanwhile. */
  async writeAll(bytes: Uint8Array): Promise<void> {
    this.#socket.pause();
    this.#unsent = bytes;
    this.go();
    while (this.#unsent.length > 0 && !this.isClosed) await this.#changed.promise;
  }

  /** Says that nothing more comes; replies may. */
  endWriting(): void {
    this.#socket.shutdown();
  }

  /** Everything that has come once there are `byteCount` bytes, or the connection is closed. */
  async read(byteCount = Number.POSITIVE_INFINITY): Promise<Buffer> {
    this.#socket.resume();
    while (this.byteCount < byteCount && !this.isClosed) await this.#changed.promise;
    return Buffer.concat(this.#chunks);
  }

  close(): void {
    this.#socket.terminate();
  }

  take(bytes: Uint8Array): void {
    this.#chunks.push(bytes);
    this.byteCount += bytes.length;
    this.#notify();
  }

  go(): void {
    if (this.#unsent.length === 0) return;
    const taken = this.#socket.write(this.#unsent, 0, this.#unsent.length);
    if (taken > 0) this.#unsent = this.#unsent.subarray(taken);
    this.#notify();
  }

  end(): void {
    this.isClosed = true;
    this.#notify();
  }

  #notify(): void {
    const { resolve } = this.#changed;
    this.#changed = Promise.withResolvers<void>();
    resolve();
  }
}

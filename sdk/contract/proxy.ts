/**
 * Stands between a driver and all nodes of a cluster. It replaces the addresses in topologies with its own, so that a
 * driver that discovers the other nodes stays behind it. A scenario can see, change and drop frames.
 */
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { decode, encode } from "@msgpack/msgpack";

export const FRAME = {
  hello: 1,
  ping: 2,
  operation: 3,
  scan: 5,
  listBuckets: 11,
  describeBucket: 12,
  begin: 17,
  step: 18,
  find: 61,
  nearest: 63,
  count: 56,
  error: 255,
  commit: 21,
  settle: 23,
  watch: 33,
  fetch: 102,
  submit: 103,
  welcome: 129,
  topology: 141,
  document: 161,
};
const HEADER_BYTES = 16;
const PREAMBLE_BYTES = 4;

export interface Request {
  readonly node: number;
  readonly type: number;
  readonly body: unknown[];
  readonly wasDropped: boolean;
}

/** "hold" drops the reply, "cut" closes the connection instead, and an array replaces the body. */
type Fate = "pass" | "hold" | "cut" | unknown[];

export class ClusterProxy implements Disposable {
  readonly addresses: string[] = [];
  readonly requests: Request[] = [];
  onReply: (request: Request, type: number, body: unknown[]) => Fate = () => "pass";
  /** Gives each node a rack of its own in topologies. */
  hasSites = false;
  /** Changes the fields of each topology that a node sends. */
  onTopology: (node: number, fields: unknown[]) => void = () => {};
  refusal: unknown[] = ["NO_QUORUM", "too few replicas can answer", 1];
  /** A request for which this is true gets `refusal` instead of its reply. */
  refuses: (request: Request) => boolean = () => false;
  readonly #ports: readonly number[];
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #clients = new Set<Socket>();
  readonly #forgotten = new Set<Socket>();
  /** Each connection's node, with the function that sends its last topology again. */
  readonly #reporters = new Map<Socket, { node: number; report(): void }>();

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  static async open(ports: readonly number[]): Promise<ClusterProxy> {
    const proxy = new ClusterProxy(ports);
    for (const node of ports.keys()) {
      const server = createServer((socket) => proxy.#serve(socket, node));
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      proxy.#servers.push(server);
      proxy.addresses.push(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    }
    return proxy;
  }

  /** The proxy's ends of the driver's open connections. */
  get clients(): Socket[] {
    return [...this.#clients].filter(({ destroyed }) => !destroyed);
  }

  /** Passes nothing more on the present connections, as a firewall that has forgotten them. It still notes requests. */
  forget(node?: number): void {
    for (const client of this.#clients)
      if (node === undefined || this.#reporters.get(client)?.node === node) this.#forgotten.add(client);
  }

  /** Makes a node send its last topology again, through `onTopology`. */
  report(node: number): void {
    for (const reporter of this.#reporters.values()) if (reporter.node === node) reporter.report();
  }

  /** Closes the connections to a node, and refuses new ones. */
  shut(node: number): void {
    this.#servers[node]!.close();
    for (const [client, reporter] of this.#reporters) if (reporter.node === node) client.destroy();
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #noteTopology(client: Socket, node: number, topology: unknown[]): void {
    const report = (): void => {
      const fields = structuredClone(topology);
      this.onTopology(node, fields);
      if (!client.destroyed) client.write(withBody(Buffer.alloc(HEADER_BYTES).fill(FRAME.topology, 8, 9), fields));
    };
    this.#reporters.set(client, { node, report });
  }

  #serve(client: Socket, node: number): void {
    const upstream = connect(this.#ports[node]!, "127.0.0.1");
    const cut = () => [client, upstream].map((socket) => socket.destroy());
    for (const socket of [client, upstream]) this.#sockets.add(socket.setNoDelay().on("error", cut).on("close", cut));
    this.#clients.add(client);
    const asked = new Map<number, Request>();
    onFrames(client, PREAMBLE_BYTES, (id, type, body) => {
      const request = { node, type, body, wasDropped: this.#forgotten.has(client) };
      asked.set(id, request);
      this.requests.push(request);
    });
    client.on("data", (data) => this.#forgotten.has(client) || upstream.write(data));
    onFrames(upstream, 0, (id, type, body, frame) => {
      if (this.#forgotten.has(client)) return;
      const request = asked.get(id);
      if (request !== undefined && this.refuses(request)) {
        const refusal = Buffer.from(frame).fill(FRAME.error, 8, 9);
        return void client.write(withBody(refusal, this.refusal));
      }
      let fate = id === 0 || request === undefined ? "pass" : this.onReply(request, type, body);
      if (fate === "pass" && (type === FRAME.welcome || type === FRAME.topology)) {
        const topology = type === FRAME.welcome ? body[5] : body;
        for (const member of topology[3]) {
          member[1] = this.addresses[this.#ports.indexOf(Number(member[1].split(":")[1]))] ?? "";
          if (this.hasSites) member[2] = member[0];
        }
        this.#noteTopology(client, node, structuredClone(topology));
        this.onTopology(node, topology);
        fate = body;
      }
      if (fate === "cut") cut();
      else if (fate !== "hold" && !client.destroyed) client.write(fate === "pass" ? frame : withBody(frame, fate));
    });
  }
}

function onFrames(socket: Socket, skipped: number, handle: (id, type, body, frame: Buffer) => void): void {
  let held = Buffer.alloc(0);
  let at = skipped;
  socket.on("data", (data: Buffer) => {
    held = Buffer.concat([held, data]);
    while (held.length >= at + HEADER_BYTES && held.length >= at + held.readUInt32LE(at)) {
      const frame = held.subarray(at, at + held.readUInt32LE(at));
      held = held.subarray(at + frame.length);
      at = 0;
      handle(frame.readUInt32LE(12), frame[8], decode(frame.subarray(HEADER_BYTES)), frame);
    }
  });
}

function withBody(old: Buffer, body: unknown): Buffer {
  const frame = Buffer.concat([old.subarray(0, HEADER_BYTES), encode(body)]);
  frame.writeUInt32LE(frame.length, 0);
  frame.writeUInt32LE(Bun.hash.crc32(frame.subarray(8)), 4);
  return frame;
}

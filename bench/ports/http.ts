/**
 * The processor time of one node for a read and a write of 100 bytes, by protocol. Each of 32 clients waits for its answer; those
 * of gRPC share a connection. Medians of alternating rounds.
 *
 *   bun bench/ports/http.ts [--requests 4000] [--rounds 7]
 */
import { parseArgs } from "node:util";
import { grpcClient } from "../../test/process/ports/grpc-client.ts";
import { processorMicros } from "../support/processes.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

const CLIENTS = 32;
const VALUE = Buffer.alloc(100, "v");
/** RESP gets more requests, because the system counts processor time in steps of 10 ms. */
const RESP_FACTOR = 4;

const { values } = parseArgs({
  options: { requests: { type: "string", default: "4000" }, rounds: { type: "string", default: "7" } },
});
using nodes = await startNodes({ workers: 0 });
const { http } = (await nodes.cluster.status(0)).addresses;
const resp = await Promise.all(Array.from({ length: CLIENTS }, () => nodes.cluster.client([0])));
const grpc = grpcClient(http);

/** Each gives whether the request has succeeded. */
const PROTOCOLS: Record<string, (client: number, isWrite: boolean) => Promise<boolean>> = {
  RESP: async (client, isWrite) => {
    const words = isWrite ? ["SET", `${client}`, VALUE] : ["GET", `${client}`];
    return (await resp[client].command(...words)).kind !== "error";
  },
  REST: async (client, isWrite) => {
    const response = await fetch(
      `http://${http}/v1/buckets/0/keys/${client}`,
      isWrite ? { method: "PUT", body: VALUE } : {},
    );
    await response.bytes();
    return response.ok;
  },
  gRPC: async (client, isWrite) => {
    const reply = await grpc.call(isWrite ? "Put" : "Get", {
      bucket: "0",
      key: Buffer.from(`${client}`),
      value: VALUE,
    });
    return reply.version !== undefined;
  },
};

async function microsOfRequest(name: string, isWrite: boolean): Promise<number> {
  const count = Math.ceil(Number(values.requests) / CLIENTS) * (name === "RESP" ? RESP_FACTOR : 1);
  const before = processorMicros(nodes.pids);
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    for (let i = 0; i < count; i++)
      if (!(await PROTOCOLS[name](client, isWrite))) throw new Error(`${name} has failed`);
  });
  await Promise.all(clients);
  return (processorMicros(nodes.pids) - before) / (count * CLIENTS);
}

const names = Object.keys(PROTOCOLS);
const print = printTable("request", "protocol", "µs", "× RESP");
for (const isWrite of [true, false]) {
  const micros = (await takeTurns(names, Number(values.rounds), (name) => microsOfRequest(name, isWrite))).map(median);
  for (const [i, name] of names.entries()) print(isWrite ? "write" : "read", name, micros[i], micros[i] / micros[0]);
}
grpc.close();
for (const client of resp) client.close();

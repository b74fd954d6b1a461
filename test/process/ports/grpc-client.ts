/** A client of grpc-js, made from the .proto file. Calls give promises, and failures become their outcome. */
import { join } from "node:path";
import { credentials, loadPackageDefinition, Metadata, status } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

export const PROTO_FILE = join(import.meta.dir, "../../../src/server/grpc/envelopedb.proto");
const { Database } = loadPackageDefinition(loadSync(PROTO_FILE, { longs: String })).envelopedb.v1;

export function grpcClient(address: string, { authority = "", authorization = "", options = {} } = {}) {
  const security = authority === "" ? credentials.createInsecure() : credentials.createSsl(Buffer.from(authority));
  const own = { "grpc.use_local_subchannel_pool": 1, "grpc.enable_http_proxy": 0 };
  const client = new Database(address, security, { ...own, "grpc.ssl_target_name_override": "localhost", ...options });
  const metadata = new Metadata();
  if (authorization !== "") metadata.set("authorization", authorization);
  return {
    call: (method: string, request: object, settings = {}) =>
      new Promise((resolve) => {
        client[method](request, metadata, settings, (error, reply) => resolve(error ? outcomeOf(error) : reply));
      }),
    stream: (method: string, request: object, settings = {}) => client[method](request, metadata, settings),
    close: () => client.close(),
  };
}

/** The status of gRPC, then our code and the advice to retry. */
export function outcomeOf({ code, metadata }): string {
  return [status[code], ...metadata.get("envelope-code"), ...metadata.get("envelope-retry")].join(" ");
}

/** A TLS handshake in memory, by which the TLS library itself judges a certificate and its authorities. */
import { duplexPair } from "node:stream";
import { connect, createServer, type TLSSocket } from "node:tls";
import type { TlsMaterial } from "../credentials.ts";

/**
 * Why a client that trusts the authorities cannot connect to a server with the certificate; null if it can. With
 * `isMutual` the client presents the certificate too. Without authorities, only the handshake itself must succeed.
 */
export async function trialHandshake(material: TlsMaterial, isMutual: boolean): Promise<string | null> {
  const { certificate, key, authority } = material;
  const own = { cert: certificate ?? "", key: key ?? "" };
  const both = {
    ...(authority !== null && { ca: authority }),
    minVersion: "TLSv1.3",
    rejectUnauthorized: false,
  } as const;
  const verdict = (socket: TLSSocket): string | null =>
    authority === null || socket.authorized ? null : String(socket.authorizationError);
  const [near, far] = duplexPair();
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const failed = (error: Error): void => resolve(error.message);
  const server = createServer({ ...both, ...own, requestCert: isMutual });
  server.on("tlsClientError", failed).emit("connection", far);
  const client = connect({ ...both, ...(isMutual && own), socket: near, checkServerIdentity: () => undefined });
  client.on("error", failed).on("close", () => resolve("the connection was closed"));
  // Under TLS 1.3 the server finishes last.
  server.on("secureConnection", (accepted) => {
    accepted.on("error", failed);
    resolve(verdict(client) ?? (isMutual ? verdict(accepted) : null));
  });
  try {
    return await promise;
  } finally {
    client.destroy();
    far.destroy();
  }
}

/**
 * Names the cause and the remedy when a connection fails before its first answer. The client and the command line share
 * these words, so each remedy has a flag and an option. Runs on Bun, Node and Deno.
 */
import { byteString } from "../../core/bytes/bytes.ts";

/** The record type with which a TLS port answers anything that is not TLS. */
const TLS_ALERT = 0x15;

const REMEDIES: readonly (readonly [pattern: RegExp, remedy: string])[] = [
  [
    /certificate.required/i,
    "the port is for peers, or needs a client certificate (--tls-certificate and --tls-key, or tls.cert and tls.key)",
  ],
  [
    /self.signed|unable to (verify|get)|unknown.?issuer/i,
    "the node's certificate is of an authority that is not trusted: name its file (--tls-authority, or tls.ca)",
  ],
  [/unknown.ca/i, "the node does not trust the authority of the client certificate"],
  [/key.values.mismatch/i, "the TLS key does not belong to the client certificate"],
];

/** No reply of a client port begins like a TLS alert or like HTTP. Null if these first bytes may be one. */
export function foreignProtocolIn(chunk: Uint8Array): string | null {
  if (chunk[0] === TLS_ALERT && chunk[1] === 3 && chunk[3] === 0 && chunk[4] === 2)
    return "the port speaks TLS: connect with it (--tls, or the option tls)";
  return byteString(chunk.subarray(0, 5)) === "HTTP/" ? "the port speaks HTTP: use the client port" : null;
}

/** The message of a socket's error, after its meaning if it comes from TLS. */
export function socketFault({ message }: Error): string {
  const remedy = REMEDIES.find(([pattern]) => pattern.test(message))?.[1];
  return remedy === undefined ? message : `${remedy}: ${message}`;
}

/** A port without TLS reads the handshake as an invalid request, and closes the connection or answers in plain text. */
export function handshakeFault(error: Error): string {
  const isPlain = /ECONNRESET|EPIPE|wrong.version|disconnected before secure|socket hang up/i.test(error.message);
  if (!isPlain) return socketFault(error);
  return `no TLS handshake (${error.message}), as at a port without TLS: try it without --tls, or the option tls`;
}

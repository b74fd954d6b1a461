/**
 * Lengthens the queue of connections that a listener has not accepted yet. The runtime asks for 512. When more clients
 * connect during one turn of the node, Linux falls back on SYN cookies, and resets those that send two segments before
 * they are accepted. Main thread only.
 */
import { FFIType } from "bun:ffi";
import { cFunctions } from "../c-library.ts";

/** The system lowers this to its own limit, which is `net.core.somaxconn` on Linux. */
const QUEUED_CONNECTIONS_MAX = 65_535;
const LISTEN = { listen: { args: [FFIType.i32, FFIType.i32], returns: FFIType.i32 } } as const;

let library: ReturnType<typeof cFunctions<typeof LISTEN>> | undefined;

/** Without the C library, the queue keeps its length. The runtime's types omit the descriptor of a listener. */
export function lengthenQueue(listener: object): void {
  if (library === undefined) library = cFunctions(LISTEN);
  library?.listen((listener as { readonly fd: number }).fd, QUEUED_CONNECTIONS_MAX);
}

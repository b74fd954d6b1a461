/** Asks the system how many bytes wait in a socket, which the runtime does not tell. Main thread only. */
import { FFIType } from "bun:ffi";
import { cFunctions } from "../c-library.ts";

const MSG_PEEK = 2;
const RECEIVE = { recv: { args: [FFIType.i32, FFIType.ptr, FFIType.u64, FFIType.i32], returns: FFIType.i32 } } as const;

let receiver: ReturnType<typeof cFunctions<typeof RECEIVE>> | undefined;
let copy = new Uint8Array(0);

/** See `Connection.peek`. The socket does not block. */
export function peekSocket(descriptor: number, bytesMax: number): number | null {
  if (receiver === undefined) receiver = cFunctions(RECEIVE);
  if (receiver === null || !(descriptor >= 0)) return null;
  if (copy.length < bytesMax) copy = new Uint8Array(bytesMax);
  const byteCount = receiver.recv(descriptor, copy, bytesMax, MSG_PEEK);
  return byteCount === 0 ? null : Math.max(0, byteCount);
}

/**
 * Loaded into a process before its own code (`bun --preload`): from then on flock(2) answers ENOLCK there, as on a mount without
 * a lock service. Linux only; a seccomp filter does it, which threads inherit that are started later.
 */
import { dlopen, FFIType, ptr } from "bun:ffi";

const PR_SET_SECCOMP = 22;
const PR_SET_NO_NEW_PRIVS = 38;
const SECCOMP_MODE_FILTER = 2;
const FLOCK = process.arch === "arm64" ? 32 : 73;
const ENOLCK = 37;

const LOAD_NUMBER = 0x20;
const JUMP_IF_EQUAL = 0x15;
const RETURN = 0x06;
const ALLOW = 0x7fff0000;
const FAIL = 0x00050000;

/** code u16, jump if true u8, if false u8, operand u32. */
function instruction(code: number, operand: number, ifTrue = 0, ifFalse = 0): number[] {
  return [code & 0xff, code >> 8, ifTrue, ifFalse, ...new Uint8Array(new Uint32Array([operand]).buffer)];
}

const filter = new Uint8Array([
  ...instruction(LOAD_NUMBER, 0),
  ...instruction(JUMP_IF_EQUAL, FLOCK, 0, 1),
  ...instruction(RETURN, FAIL | ENOLCK),
  ...instruction(RETURN, ALLOW),
]);
const program = new BigUint64Array([BigInt(filter.length / 8), BigInt(ptr(filter))]);

const { symbols } = dlopen("libc.so.6", {
  prctl: { args: [FFIType.i32, FFIType.u64, FFIType.u64, FFIType.u64, FFIType.u64], returns: FFIType.i32 },
});
const isSet =
  symbols.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) === 0 &&
  symbols.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ptr(program), 0, 0) === 0;
if (!isSet) throw new Error("no seccomp filter can be set here");

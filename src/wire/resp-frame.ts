/** The bytes and limits of a request of a Redis client, and the fast path of resp-parser.ts. */
import type { RequestArguments } from "./request-arguments.ts";

export const CR = 0x0d;
export const LF = 0x0a;
export const STAR = 0x2a;
export const DOLLAR = 0x24;
export const ZERO = 0x30;
export const NINE = 0x39;

export interface RespLimits {
  readonly valueBytesMax: number;
  readonly argumentsMax: number;
  readonly lineBytesMax: number;
  /** The limit of all arguments of one request together. */
  readonly frameBytesMax: number;
}

/**
 * Reads a complete, valid frame of at most 99 arguments that is within all limits, and returns the offset after it.
 * Returns −1 for everything else, which the parser then reads step by step.
 */
export function readWholeFrame(
  bytes: Uint8Array,
  start: number,
  limit: number,
  limits: RespLimits,
  request: RequestArguments,
): number {
  const { argumentsMax, valueBytesMax, frameBytesMax } = limits;
  const { starts, ends } = request;
  let at = start + 4;
  if (at > limit) return -1;
  const lead = bytes[at - 3]!;
  if (bytes[start] !== STAR || lead <= ZERO || lead > NINE) return -1;
  let count = lead - ZERO;
  const second = bytes[at - 2]!;
  if (second >= ZERO && second <= NINE) {
    count = count * 10 + second - ZERO;
    at += 1;
  }
  if (at > limit || bytes[at - 2] !== CR || bytes[at - 1] !== LF) return -1;
  if (count > Math.min(argumentsMax, starts.length)) return -1;
  for (let i = 0; i < count; i++) {
    if (at >= limit || bytes[at] !== DOLLAR) return -1;
    const first = ++at;
    let length = 0;
    for (; at < limit && bytes[at]! >= ZERO && bytes[at]! <= NINE; at++) length = length * 10 + bytes[at]! - ZERO;
    const end = at + 2 + length;
    const isPlain = at === first + 1 || (at > first && bytes[first] !== ZERO);
    if (!isPlain || length > valueBytesMax || end + 2 > limit) return -1;
    if (bytes[at] !== CR || bytes[at + 1] !== LF || bytes[end] !== CR || bytes[end + 1] !== LF) return -1;
    starts[i] = at + 2;
    ends[i] = end;
    at = end + 2;
  }
  if (at - start > frameBytesMax) return -1;
  request.bytes = bytes;
  request.count = count;
  return at;
}

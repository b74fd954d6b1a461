/** W3C Trace Context: the headers `traceparent` and `tracestate`. */

const TRACEPARENT = /^(?!ff)([0-9a-f]{2})-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(-|$)/;
const TRACESTATE = /^[ -~]*$/;
/** The limit for each of the two headers. */
export const TRACE_TEXT_LENGTH_MAX = 512;
const FLAG_SAMPLED = 1;

export interface TraceContext {
  readonly traceId: string;
  readonly parentId: string;
  readonly isSampled: boolean;
  readonly state: string;
}

/**
 * Null if `traceparent` is invalid: the request is then served without a trace. An unusable `tracestate` is dropped.
 */
export function parseTraceContext(traceparent: string, tracestate: string): TraceContext | null {
  const match = traceparent.length > TRACE_TEXT_LENGTH_MAX ? null : TRACEPARENT.exec(traceparent);
  if (match === null) return null;
  const [, version, traceId = "", parentId = "", flags = "", more] = match;
  // Only later versions may have more fields.
  if (version === "00" && more !== "") return null;
  const state = tracestate.length <= TRACE_TEXT_LENGTH_MAX && TRACESTATE.test(tracestate) ? tracestate : "";
  return { traceId, parentId, isSampled: (Number.parseInt(flags, 16) & FLAG_SAMPLED) !== 0, state };
}

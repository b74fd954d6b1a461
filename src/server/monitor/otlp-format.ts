/**
 * Operations as spans, in the JSON encoding of OpenTelemetry's protocol (OTLP): one server span for the operation, and
 * one child for each stage that took time. Keys and values are never part of a span.
 */
import { type SlowOperation, STAGES } from "../../core/reports/node-figures.ts";
import type { TraceContext } from "../../core/reports/trace-context.ts";

const KIND_INTERNAL = 1;
const KIND_SERVER = 2;
const STATUS_ERROR = 2;

export interface TracedOperation {
  readonly trace: TraceContext;
  readonly operation: Omit<SlowOperation, "id">;
  readonly error: string | null;
}

export interface SpanSource {
  readonly cluster: string;
  readonly node: string;
  readonly version: string;
}

/** The body of one export request. */
export function encodeSpans({ cluster, node, version }: SpanSource, traced: readonly TracedOperation[]): string {
  const attributes = attributesOf({
    "service.name": "envelopedb",
    "service.namespace": cluster,
    "service.instance.id": node,
    "service.version": version,
  });
  const scopeSpans = [{ scope: { name: "envelopedb", version }, spans: traced.flatMap(spansOf) }];
  return JSON.stringify({ resourceSpans: [{ resource: { attributes }, scopeSpans }] });
}

function spansOf({ trace, operation, error }: TracedOperation): readonly object[] {
  const { command, bucket, protocol, timeMs, micros, stageMicros, forwarded } = operation;
  const span = (name: string, parentSpanId: string, fromMicros: number, toMicros: number) => ({
    traceId: trace.traceId,
    spanId: crypto.getRandomValues(new Uint8Array(8)).toHex(),
    parentSpanId,
    name,
    kind: KIND_INTERNAL,
    startTimeUnixNano: `${timeMs * 1000 + fromMicros}000`,
    endTimeUnixNano: `${timeMs * 1000 + toMicros}000`,
  });
  const server = {
    ...span(command, trace.parentId, 0, micros),
    kind: KIND_SERVER,
    traceState: trace.state,
    status: error === null ? {} : { code: STATUS_ERROR, message: error },
    attributes: attributesOf({
      "db.system.name": "envelopedb",
      "db.operation.name": command,
      "db.namespace": bucket,
      "error.type": error ?? "",
      "envelopedb.protocol": protocol,
      "envelopedb.forwarded": forwarded ? "true" : "",
    }),
  };
  let reached = 0;
  const stages = STAGES.filter((stage) => stageMicros[stage] > 0).map((stage) => {
    reached += stageMicros[stage];
    return span(stage, server.spanId, reached - stageMicros[stage], reached);
  });
  return [server, ...stages];
}

/** Empty values are left out. */
function attributesOf(values: Readonly<Record<string, string>>): readonly object[] {
  return Object.entries(values).flatMap(([key, stringValue]) =>
    stringValue === "" ? [] : [{ key, value: { stringValue } }],
  );
}

/** Converts between the messages of envelopedb.proto and operations on keys. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as proto from "../../../packaging/generated/envelopedb_pb.js";
import { unreachable } from "../../core/assert.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { Condition, Expiry, KeyOperation } from "../../wire/binary-messages.ts";
import { badRequest, errorJson } from "../http/http-reply.ts";
import type { Outcome, ReadOptions } from "../http/calls/key-calls.ts";

export type ResultMessage = MessageInitShape<typeof proto.ResultSchema>;

export function operationOf({ case: type, value: message }: proto.Operation["kind"]): KeyOperation {
  if (type === undefined) throw badRequest("an operation is empty, or of a kind that this node does not know");
  const { key } = message;
  switch (type) {
    case "get":
      if (message.part.case === "path") return { type: "getField", key, path: message.part.value };
      return { type: message.part.value === true ? "metadata" : "get", key, versioned: false };
    case "put": {
      const { value, expiry, condition, returnOld } = message;
      return { type, key, value, expiry: expiryOf(expiry), condition: conditionOf(condition), returnOld };
    }
    case "delete":
      return { type, key, condition: conditionOf(message.condition), returnOld: message.returnOld };
    case "increment":
      if (message.amount.case === "byFloat") return { type: "incrementFloat", key, by: message.amount.value };
      return { type, key, by: message.amount.value ?? 1n };
    case "append":
      return { type, key, value: message.value };
    case "expire":
      if (message.expiry.case === undefined) return { type: "persist", key };
      return { type, key, expiry: expiryOf(message.expiry), only: "all" };
    case "check":
      if (message.condition === undefined) throw badRequest("a check needs a condition");
      return { type, key, condition: conditionOf(message.condition) };
    case "call":
      return { type, key, name: message.name, arguments: message.arguments };
    default:
      return unreachable(type);
  }
}

export function readOptionsOf(consistency: proto.Consistency | undefined): ReadOptions {
  const mode = consistency?.mode;
  if (mode?.case === "staleMs") return { consistency: "stale", staleMs: mode.value };
  return mode?.value === true ? { consistency: mode.case } : {};
}

export function resultMessage(outcome: Outcome): ResultMessage {
  if (outcome.error !== undefined) return errorJson(outcome.error);
  const { found = false, changed = false, value = EMPTY_BYTES, number = 0n, version = 0n } = outcome;
  return {
    found,
    changed,
    value,
    number,
    version,
    valueLength: outcome.valueBytes ?? 0,
    expiresAtMs: BigInt(outcome.expiresAtMs ?? 0),
    items: outcome.items?.map(resultMessage) ?? [],
    kind: outcome.kind ?? "",
  };
}

function expiryOf(expiry: proto.PutRequest["expiry"]): Expiry {
  if (typeof expiry.value !== "bigint") return { kind: expiry.value === true ? "keep" : "none" };
  if (expiry.value < 1n) throw badRequest("ttl_ms and expires_at_ms are at least 1");
  return { kind: expiry.case === "ttlMs" ? "ttl" : "at", ms: Number(expiry.value) };
}

function conditionOf(condition: proto.Condition | undefined): Condition {
  if (condition === undefined) return { kind: "always" };
  const { kind } = condition;
  if (kind.case === undefined) throw badRequest("a condition is empty, or of a kind that this node does not know");
  if (kind.case === "exists") return { kind: kind.value ? "present" : "absent" };
  return kind.case === "version" ? { kind: "version", version: kind.value } : { kind: "value", value: kind.value };
}

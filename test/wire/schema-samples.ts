/** Messages of the binary protocol about schemas. */
import type { BinaryReply } from "../../src/wire/binary-reply-format.ts";
import type { BinaryRequest } from "../../src/wire/binary-request-format.ts";

const IN_BUCKET = { deadlineMs: 1000, bucket: "b" };
const VIOLATION = { key: Uint8Array.of(0x6b), path: "$", rule: "false", schemaPath: "#", message: "is not allowed" };

export const SCHEMA_REQUESTS: readonly BinaryRequest[] = [
  { type: "addSchema", ...IN_BUCKET, json: '{"type":"object"}' },
  { type: "disableSchema", ...IN_BUCKET },
  { type: "listSchemas", ...IN_BUCKET, version: null },
  { type: "checkSchema", ...IN_BUCKET, version: 0, json: "false", cursor: "1.6b" },
];

export const SCHEMA_REPLIES: readonly BinaryReply[] = [
  { type: "schemas", versions: [{ version: 1, json: "true", isEnforced: true }] },
  { type: "violations", violations: [VIOLATION], checked: 7, cursor: "" },
];

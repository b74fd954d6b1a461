/** What each request of the binary protocol needs a right to. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { rightsText } from "../../../src/server/access/roles.ts";
import { needs } from "../../../src/server/binary/rights.ts";
import type { KeyOperation } from "../../../src/wire/binary-messages.ts";
import type { BinaryRequest } from "../../../src/wire/binary-request-format.ts";
import { SAMPLE_REQUESTS } from "../../wire/binary-samples.ts";

function asked(request: BinaryRequest, refused = ""): string[] {
  const all: string[] = [];
  const isAllowed = needs(request, (rights, bucket, key) => {
    const right = rights === 0 ? "any" : rightsText(rights);
    all.push(`${right} ${bucket} ${key === null ? "*" : text(key)}`);
    return right !== refused;
  });
  expect(isAllowed).toBe(!all.some((one) => one.startsWith(refused) && refused !== ""));
  return all;
}

function on(operation: KeyOperation): BinaryRequest {
  const rest = { deadlineMs: 0, bucket: "b", mode: "linearizable", staleMs: 0, once: null } as const;
  return { type: "operation", ...rest, operation };
}

const key = utf8("k");
const put = { type: "put", key, value: key, expiry: { kind: "none" }, returnOld: false } as const;

test("reads need read, writes write, and those that tell what was there both", () => {
  expect(asked(on({ type: "get", key, versioned: false }))).toEqual(["read b k"]);
  expect(asked(on({ type: "metadata", key, versioned: false }))).toEqual(["read b k"]);
  expect(asked(on({ type: "getField", key, path: "a" }))).toEqual(["read b k"]);
  expect(asked(on({ ...put, condition: { kind: "always" } }))).toEqual(["write b k"]);
  expect(asked(on({ ...put, condition: { kind: "value", value: key } }))).toEqual(["read,write b k"]);
  expect(asked(on({ ...put, condition: { kind: "always" }, returnOld: true }))).toEqual(["read,write b k"]);
  expect(asked(on({ type: "increment", key, by: 0n }))).toEqual(["read,write b k"]);
  expect(asked(on({ type: "incrementFloat", key, by: 0 }))).toEqual(["read,write b k"]);
  const remove = { type: "delete", key, condition: { kind: "always" } } as const;
  expect(asked(on({ ...remove, returnOld: false }))).toEqual(["write b k"]);
  expect(asked(on({ ...remove, returnOld: true }), "read,write")).toEqual(["read,write b k"]);
});

test("every key of a batch stands for itself, and the first refusal is the last question", () => {
  const rest = { deadlineMs: 0, bucket: "b", mode: "linearizable", staleMs: 0, once: null, isAtomic: false } as const;
  const operations: KeyOperation[] = [
    { type: "get", key: utf8("1"), versioned: false },
    { type: "append", key: utf8("2"), value: key },
    { type: "get", key: utf8("3"), versioned: false },
  ];
  const batch: BinaryRequest = { type: "batch", ...rest, operations };
  expect(asked(batch)).toEqual(["read b 1", "write b 2", "read b 3"]);
  expect(asked(batch, "write")).toEqual(["read b 1", "write b 2"]);
});

test("a scan needs a right to its prefix, and a session or a snapshot any right", () => {
  const ofDraft = ["read accounts ann", "write accounts ann", "write journal t1"];
  const wanted: Readonly<Record<string, string[]>> = {
    submit: [...ofDraft, "write queues *"],
    scan: ["read users user:"],
    step: ["read users user:1"],
    range: ["read users user:"],
    lock: ["write users user:1"],
    readAt: ["read b k"],
    scanAt: ["read b k"],
    count: ["read b k"],
    countAt: ["read b k"],
    versions: ["read b k"],
    awaitElement: ["read,write b k"],
    publish: ["write b k"],
    subscribe: ["read b k"],
    root: ["read audit *"],
    prove: ["read audit *"],
    ledgerWait: ["read audit *"],
    ledgerInfo: ["read audit *"],
    ledgerRecords: ["read audit *"],
    ledgerBlocks: ["read audit *"],
    findIn: ["any cities *"],
    countFoundIn: ["any cities *"],
    countFoundByIn: ["any cities *"],
    aggregateIn: ["any cities *"],
    totalsIn: ["any cities *"],
    checkQueues: ["any queues *"],
    addJobs: ["write queues *"],
    findJob: ["read queues *"],
    listJobs: ["read queues *"],
    countJobs: ["read queues *"],
    workJobs: ["read,write queues *"],
    awaitJobs: ["read,write queues *"],
    finishJob: ["read,write queues *"],
    removeJob: ["read,write queues *"],
    changeJob: ["read,write queues *"],
    clearJobs: ["read,write queues *"],
    setSchedule: ["write queues *"],
    removeSchedule: ["write queues *"],
    listSchedules: ["read queues *"],
    openSession: ["any null *"],
    takeSnapshot: ["any null *"],
    renewSnapshot: ["any null *"],
  };
  for (const request of SAMPLE_REQUESTS) {
    const { type } = request;
    if (type === "operation" || type === "batch") continue;
    if (type === "scan" && request.prefix.length === 0) continue;
    const usual = type === "begin" && request.draft !== undefined ? ofDraft : (wanted[type] ?? []);
    const rights = type === "watch" ? [`read b ${Buffer.from(request.key)}`] : usual;
    expect([type, asked(request)]).toEqual([type, rights]);
  }
});

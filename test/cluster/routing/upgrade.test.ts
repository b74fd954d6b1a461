/** What a router keeps out of the log while a member runs an older release. */
import { expect, test } from "bun:test";
import { Feature } from "../../../src/cluster/api/features.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { COLLECTION_ROWS } from "../../../src/keys/collections/commands.ts";
import { isCallAgreed, isCommandAgreed, NOT_UPGRADED_FOR_COMMAND } from "../../../src/keys/command-table.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import {
  CommandReader,
  CommandType,
  MODIFIER_BULK,
  MODIFIER_FIELD_EXPIRY,
  MODIFIER_STREAM_COUNTS,
  rangeOf,
} from "../../../src/record/command-format.ts";
import { LeadingGroup, routerOver } from "../leading-group.ts";

const HSET = 1;
const HLEN = 11;

test("a transaction that reads a collection is refused until all members know collections", () => {
  const features = { isAgreed: (feature) => feature !== Feature.collections, peerHas: () => true };
  const router = routerOver([new LeadingGroup()], undefined, features);
  const key = utf8("k");
  const operations = [
    { kind: "write", type: CommandType.delete, modifiers: 0, key, value: utf8(""), expiryMs: 0 },
    { kind: "read", key, metadataOnly: false, query: encodeArgs(HLEN, ["hlen", "k"]) },
  ];
  const results = [];
  const waiter = { resolve: (_, result) => results.push(result) };
  router.transact(router.newOrdering(), router.bucket("0"), { conditions: [], operations }, waiter, 0);
  expect(results).toEqual([NOT_UPGRADED_FOR_COMMAND]);
});

test.each([
  [Feature.bulkTrees, MODIFIER_FIELD_EXPIRY | MODIFIER_STREAM_COUNTS],
  [Feature.fieldExpiry, MODIFIER_BULK | MODIFIER_STREAM_COUNTS],
  [Feature.streamCounts, MODIFIER_BULK | MODIFIER_FIELD_EXPIRY],
  [0, MODIFIER_BULK | MODIFIER_FIELD_EXPIRY | MODIFIER_STREAM_COUNTS],
])(
  "a leader gives commands on collections only the modifiers that all members know: without %d",
  (lacking, modifiers) => {
    const { group } = new LeadingGroup({
      features: { isAgreed: (feature) => feature !== lacking },
    });
    const value = rangeOf(encodeArgs(HSET, ["hset", "k", "field", "value"]));
    const write = Object.assign(new Write().set(CommandType.growCollection, rangeOf(utf8("k")), value), { bucket: 1 });
    group.admission.write(write, { resolve() {} }, 0);
    const logged = new CommandReader();
    logged.readWhole(group.admission.lastWrite);
    expect([logged.type, logged.modifiers]).toEqual([CommandType.growCollection, modifiers]);
  },
);

test("commands and options that came with expiring fields wait for all members", () => {
  const features = { isAgreed: (feature) => feature !== Feature.fieldExpiry };
  const isAgreed = (line: string) => {
    const args = line.split(" ");
    return isCallAgreed(rangeOf(encodeArgs(COLLECTION_ROWS.get(args[0]).number, args)), features);
  };
  expect(["hset k a 1", "zrank k a", "hscan k 0"].every(isAgreed)).toBe(true);
  expect(
    ["httl k fields 1 a", "hgetdel k fields 1 a", "zrank k a withscore", "hscan k 0 NOVALUES"].some(isAgreed),
  ).toBe(false);
});

test("comparing writes and NOSCORES wait for all members", () => {
  const features = { isAgreed: (feature) => feature !== Feature.comparisons };
  const row = COLLECTION_ROWS.get("zscan");
  const isAgreed = (line: string) =>
    isCallAgreed(rangeOf(encodeArgs(row.number, row.beforeLog(line.split(" ")))), features);
  expect(["zscan k 0 MATCH noscores", "zscan k 0 COUNT 1 NOSCORES"].map(isAgreed)).toEqual([true, false]);
  expect([CommandType.putIfEqual, CommandType.deleteIfEqual].some((type) => isCommandAgreed(type, features))).toBe(
    false,
  );
});

test("an increment with an expiry waits for all members", () => {
  const features = { isAgreed: (feature) => feature !== Feature.expiringCounters };
  const types = [CommandType.increment, CommandType.incrementExpiring];
  expect(types.map((type) => isCommandAgreed(type, features))).toEqual([true, false]);
});

test.each(["jsonEdit", "jsonShrink", "jsonSetAll"])("%s is refused until all members know it", (name) => {
  const features = { isAgreed: (feature) => feature !== Feature.jsonEdits, peerHas: () => true };
  const router = routerOver([new LeadingGroup()], undefined, features);
  const write = { kind: "write", type: CommandType[name], modifiers: 0, key: utf8("k"), value: utf8(""), expiryMs: 0 };
  const results = [];
  const waiter = { resolve: (_, result) => results.push(result) };
  router.transact(router.newOrdering(), router.bucket("0"), { conditions: [], operations: [write] }, waiter, 0);
  expect([results, isCommandAgreed(write.type, features)]).toEqual([[NOT_UPGRADED_FOR_COMMAND], false]);
});

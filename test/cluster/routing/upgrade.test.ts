/** What a router keeps out of the log while a member runs an older release. */
import { expect, test } from "bun:test";
import { Feature } from "../../../src/cluster/api/features.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { NOT_UPGRADED_FOR_COMMAND } from "../../../src/keys/command-table.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { CommandReader, CommandType, MODIFIER_BULK, rangeOf } from "../../../src/record/command-format.ts";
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

test.each([false, true])("a leader logs commands on collections in bulk only if all members can: %p", (isAgreed) => {
  const { group } = new LeadingGroup({
    features: { isAgreed: (feature) => feature !== Feature.bulkTrees || isAgreed },
  });
  const value = rangeOf(encodeArgs(HSET, ["hset", "k", "field", "value"]));
  const write = Object.assign(new Write().set(CommandType.growCollection, rangeOf(utf8("k")), value), { bucket: 1 });
  group.admission.write(write, { resolve() {} }, 0);
  const logged = new CommandReader();
  logged.readWhole(group.admission.lastWrite);
  expect([logged.type, logged.modifiers]).toEqual([CommandType.growCollection, isAgreed ? MODIFIER_BULK : 0]);
});

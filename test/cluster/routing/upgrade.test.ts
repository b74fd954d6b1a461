/** What a router keeps out of the log while a member runs an older release. */
import { expect, test } from "bun:test";
import { Feature } from "../../../src/cluster/api/features.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { NOT_UPGRADED_FOR_COMMAND } from "../../../src/keys/command-table.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { LeadingGroup, routerOver } from "../leading-group.ts";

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

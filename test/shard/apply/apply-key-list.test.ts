/** The list of signing keys in the catalog is replaced only by its successor. */
import { expect, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import { CommandType } from "../../../src/record/command-format.ts";
import { command, ShardHarness } from "../shard-harness.ts";

const FIELDS = { sharedId: "s", cluster: "c", earlierClusters: [], threshold: 1, signers: [], signedLists: [] };

test("a list with a used or a skipped number is refused, and so is an invalid one", () => {
  using harness = new ShardHarness();
  const values = [2, 1, 1, "2", 2].map((number) => encode({ ...FIELDS, number }));
  const results = harness.run(...values.map((value) => command(CommandType.changeKeyList, "", { bucket: 0, value })));
  expect(results.map(({ code, kind }) => code ?? kind)).toEqual([
    "CONFLICT",
    "ok",
    "CONFLICT",
    "INVALID_ARGUMENT",
    "ok",
  ]);
});

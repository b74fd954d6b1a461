/** The cluster's settings in the catalog: changes merge, and invalid ones change nothing. */
import { expect, test } from "bun:test";
import { decodeSettings, encodeSettings } from "../../../src/record/system/cluster-settings-format.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { command, ShardHarness } from "../shard-harness.ts";

const changes = (texts: object) => encodeSettings({ revision: 0, values: new Map(Object.entries(texts)) });

test("changes merge by name, null removes one, and refused ones leave no trace", () => {
  using harness = new ShardHarness();
  const values = [
    changes({ a: "1", b: "2" }),
    Uint8Array.of(0xc1),
    changes({ a: 1 }),
    changes({ a: "x".repeat(4096) }),
    changes({ b: null, c: "3" }),
  ];
  const results = harness.run(...values.map((value) => command(CommandType.changeSettings, "", { bucket: 0, value })));
  expect(results.slice(1, 4).map(({ code }) => code)).toEqual(["INVALID_ARGUMENT", "INVALID_ARGUMENT", "TOO_LARGE"]);
  expect(decodeSettings(results[4].bytes)).toEqual({
    revision: 2,
    values: new Map(Object.entries({ a: "1", c: "3" })),
  });
});

/** Random commands on streams get the same replies from a node and from Valkey, which must be installed. */
import { expect, test } from "bun:test";
import { serve } from "../../cli/import/served-database.ts";
import { findDifferences, showDifference } from "../../process/differential/differential.ts";
import { LAG_GRAMMAR, STREAM_GRAMMAR } from "../../process/differential/later-grammar.ts";
import { startRedis } from "../../process/differential/redis-process.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED as SEED } from "../../seed.ts";

const VALKEY = Bun.which("valkey-server");

test.skipIf(VALKEY === null).each([
  ["trims, deletions and lags", LAG_GRAMMAR],
  ["all commands on streams", STREAM_GRAMMAR],
])(`%s are as in Valkey (seed ${SEED})`, async (_, grammar) => {
  await using node = await serve({ shards: 2 });
  const valkey = await startRedis(VALKEY);
  try {
    const ports = { redisPort: valkey.port, ourPort: Number(node.address.split(":")[1]) };
    const found = await findDifferences({ ...ports, grammar, seed: SEED, commands: scaled(20_000), differencesMax: 3 });
    expect(found.map(showDifference).join("\n\n")).toBe("");
  } finally {
    await valkey.stop();
  }
});

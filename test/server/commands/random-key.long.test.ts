/** RANDOMKEY over several shards; test/shard/reads/sample.long.test.ts covers the choice within one. */
import { expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { exchange } from "../started-port.ts";

test("every key has the same chance, also if a tag puts most keys into one shard", async () => {
  await using db = await open({ path: ":memory:", shards: 4 });
  const port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
  expect(await exchange(port, "RANDOMKEY\r\n")).toBe("$-1\r\n");
  const pairs = Array.from({ length: 100 }, (_, i) => (i < 10 ? `few${i} v` : `many{tag}${i} v`));
  await exchange(port, `MSET ${pairs.join(" ")}\r\n`);
  const drawn = (await exchange(port, "RANDOMKEY\r\n".repeat(1000))).match(/^(few|many)\S+/gm);
  expect(drawn).toHaveLength(1000);
  expect(new Set(drawn).size).toBeGreaterThan(95);
  // 100 are expected, with a deviation below 10.
  expect(drawn.filter((key) => key.startsWith("few")).length).toBeWithin(40, 160);
});

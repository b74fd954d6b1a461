/**
 * Commands from the logs of earlier releases keep their outcomes. `earlier-logs.json.gz` has short logs that were
 * applied by the commit that each one names, with the modifiers that its leaders set. A step has the bytes of a
 * command, its words as `line`, and as `stored` the `checksumOf` the shard of that commit after it. All commands belong
 * to one session, so the checksum covers their results too. Never compute it again with a later release.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { bytesOfString, EMPTY_BYTES, text } from "../../../src/core/bytes/bytes.ts";
import { pageSpaceOf } from "../../../src/core/companions.ts";
import { SESSION_BUCKET } from "../../../src/core/ids.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { runCall } from "../../../src/keys/collections/commands.ts";
import { newStore, ROWS, times } from "../../keys/collections/memory-store.ts";
import { BUCKET, ShardHarness } from "../shard-harness.ts";

const LOGS = JSON.parse(text(Bun.gunzipSync(readFileSync(`${import.meta.dir}/earlier-logs.json.gz`))));

function checksumOf({ shard: { reader } }: ShardHarness): string {
  const hash = new Bun.CryptoHasher("sha256");
  for (const bucket of [BUCKET, pageSpaceOf(BUCKET), SESSION_BUCKET]) {
    using walk = reader.iterate({ bucket, prefix: EMPTY_BYTES, low: EMPTY_BYTES, high: null }, null);
    for (walk.first(); walk.valid; walk.next()) {
      const { value, expiryMs } = reader.get(bucket, walk.key, null);
      hash.update(`${bucket} ${walk.key.toHex()} ${expiryMs} ${value.toHex()}\n`);
    }
  }
  return hash.digest("hex").slice(0, 12);
}

test.each(LOGS.map(({ commit, what, steps }) => [commit, what, steps]))(
  "in a log of %s, %s",
  (_commit, _what, steps) => {
    using harness = new ShardHarness({ directory: "/shard", disk: new MemoryDisk() });
    for (const [sequence, { line, key, value, stored, ...command }] of steps.entries()) {
      harness.stamps.pass(5);
      harness.run({ ...command, key: bytesOfString(key), value: bytesOfString(value), once: { session: 7, sequence } });
      expect({ line, stored: checksumOf(harness) }).toEqual({ line, stored });
    }
  },
);

// Only the deletion of a page shows this, and a checksum of the present keys does not see one.
test.each(["xgroup|delconsumer delconsumer s g ann", "xgroup|destroy destroy s g"])(
  "the old row of %s leaves the seen page",
  (line) => {
    const args = line.split(" ");
    const old = ROWS.get(args[0]);
    const deletesPage = [old, old.successor].map((row) => {
      const store = newStore();
      store.run("xgroup create s g 0 MKSTREAM");
      runCall(store, {
        row: ROWS.get("xgroup|createconsumer").successor,
        args: ["", "createconsumer", "s", "g", "ann"],
      });
      runCall(store, { row, args });
      return [...store.pages.values()].includes(null);
    });
    expect(deletesPage).toEqual([false, true]);
  },
);

// The pages differ only in a tree of three levels, which is too large for the golden logs.
test("SORT STORE of a long list has the pages of ada229a1", () => {
  const store = newStore({ rules: 0 });
  store.run(["rpush", "l", ...times(3000, (i) => `${i}`.padEnd(200, "."))]);
  store.run("sort l ALPHA STORE t");
  const hash = new Bun.CryptoHasher("sha256");
  for (const name of [...store.pages.keys()].sort()) hash.update(name).update(store.pages.get(name));
  expect(hash.digest("hex").slice(0, 12)).toBe("5371ddeb9cfb");
});

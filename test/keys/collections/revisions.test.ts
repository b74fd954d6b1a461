/** A reader has no lock on pages, so their revisions must reveal that its head is outdated. */
import { expect, spyOn, test } from "bun:test";
import { Collection, INCOMPLETE } from "../../../src/keys/collections/collection.ts";
import { runCall } from "../../../src/keys/collections/commands.ts";
import { HASH_COMMANDS } from "../../../src/keys/collections/hashes.ts";
import { VersionKind } from "../../../src/record/version.ts";
import { newStore, ROWS } from "./memory-store.ts";

test("a read with an outdated head does not return a page of a later version", () => {
  const pages = new Map();
  let latest = null;
  const run = (collection, ...args) => {
    const versions = {
      clockMs: 0,
      valueBytesMax: 1 << 20,
      nextSeed: () => [1, 2, 3],
      versionOf: () => collection && { expiryMs: 0, collection },
      page: (_key, _id, number) => pages.get(number) ?? null,
      change(_key, changed) {
        for (const [number, page] of changed.pages) pages.set(number, page);
        latest = { ...changed, pages: null, pageBytes: 0 };
      },
    };
    return runCall(versions, { row: HASH_COMMANDS.find(({ syntax }) => syntax.startsWith(`${args[0]} `)), args });
  };
  run(null, "hset", "key", ...Array.from({ length: 100 }, (_, i) => [`field${i}`, "old".repeat(30)]).flat());
  const outdated = latest;
  run(outdated, "hset", "key", "field7", "new".repeat(30));
  expect(run(latest, "hget", "key", "field7")).toEqual({ kind: "reply", reply: "new".repeat(30) });
  expect(run(outdated, "hget", "key", "field7")).toBe(INCOMPLETE);
});

test("an exception in a command is reported with its possible causes, and changes no key", () => {
  const store = newStore();
  using _ = spyOn(Collection.prototype, "finish").mockImplementation(() => new Uint8Array(-1));
  const run = (keys) => {
    keys.setString("first", new Uint8Array(1));
    keys.open("second", VersionKind.hash).first.set("field", "value");
    return 1;
  };
  const result = runCall(store, { row: { ...ROWS.get("hset"), run }, args: [] });
  expect(result).toMatchObject({ code: "CORRUPTION", message: expect.stringMatching(/^HSET .*RangeError.*a bug/) });
  expect(store.versionOf("first")).toBeNull();
});

/** A node without a replica of shard 0 reads users and token keys from its leader. */
import { expect, test } from "bun:test";
import { AccessAdmin } from "../../../src/cluster/catalog/access-admin.ts";
import { AccessCatalog } from "../../../src/cluster/catalog/access-catalog.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import {
  ACCESS_CENSUS_KEY,
  encodeAccessCensus,
  encodeAccessRecord,
  TOKEN_KEY_PREFIX,
  USER_PREFIX,
} from "../../../src/record/system/access-format.ts";
import { runCatching } from "../../../src/core/waiting.ts";

test("a refresh reads every page of every kind", () => {
  const user = encodeAccessRecord("users", { id: 1, hash: "h", enabled: true, roles: [], grants: [], revision: 1 });
  const tokenKey = { secret: new Uint8Array(32).fill(5), createdMs: 1, retiredMs: 0, revision: 3 };
  const entries = new Map([
    [ACCESS_CENSUS_KEY, encodeAccessCensus({ version: 3, users: 2, roles: 0, tokenKeys: 1, revocations: 0 })],
    [`${USER_PREFIX}ann`, user],
    [`${USER_PREFIX}bob`, user],
    [`${TOKEN_KEY_PREFIX}k`, encodeAccessRecord("tokenKeys", tokenKey)],
  ]);
  const answers: (() => void)[] = [];
  const leader = {
    get: (_shard, key, done) => done({ kind: "version", value: entries.get(text(key)) }),
    page: (_shard, after, pattern, done) => {
      const [prefix, last] = [text(pattern).slice(0, -1), after === null ? "" : text(after)];
      const keys = [...entries.keys()].filter((key) => key.startsWith(prefix) && key > last).map(utf8);
      answers.push(() => done({ kind: "page", keys: keys.slice(0, 1), next: keys.length > 1 ? keys[0] : null }));
    },
  };
  const catalog = new AccessCatalog();
  const results: string[] = [];
  runCatching(new AccessAdmin(catalog, leader).refresh(), (error) => results.push(error?.code ?? "ok"));
  for (let i = 0; i < 20; i++) answers.shift()?.();
  expect(results).toEqual(["ok"]);
  expect([...catalog.content.users.keys()]).toEqual(["ann", "bob"]);
  expect(catalog.content.tokenKeys.get("k")).toEqual(tokenKey);
});

/** Tenants of one node: what a name passes on to its next owner, and what one user can take of all that they share. */
import { afterEach, expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { ScriptCache, Topics } from "../../../src/modules/scripts/ports/cache.ts";
import { RespPeer, until } from "../../cluster/changes/resp-peer.ts";

let held = new AsyncDisposableStack();
afterEach(async () => {
  await held.disposeAsync();
  held = new AsyncDisposableStack();
});

/** Users log in with tokens, because every password costs a hash. */
async function house(options = {}, serving = {}) {
  const db = held.use(await open({ path: ":memory:", logLevel: "silent", ...options }));
  const { client } = await db.serve({ client: "127.0.0.1:0", ...serving });
  const peer = () => held.use(new RespPeer(Number(client.split(":")[1])));
  const root = peer();
  await root.ask("USER ADD root PASSWORD root-password ROLES admin,cluster", "AUTH root root-password");
  const user = async (name: string, rights = "") => {
    expect(await root.ask(`USER ADD ${name} PASSWORD any-password ${rights}`.trim())).toBe("OK");
    const token = /ey\S+/.exec(await root.ask(`TOKEN ISSUE ${name} 600`))[0];
    const again = async () => {
      const connection = peer();
      await connection.ask(`AUTH token ${token}`);
      return connection;
    };
    const binary = async () => held.use(await connect({ nodes: [client], token }));
    return Object.assign(await again(), { again, binary });
  };
  return { root, user };
}

test.each([
  ["dropped", ["BUCKET DROP shop", "BUCKET CREATE shop"]],
  ["emptied", ["FLUSHDB"]],
])("a snapshot of a bucket that is %s later is read only with the rights of before", async (_, ending) => {
  const { root, user } = await house();
  await root.ask("BUCKET CREATE shop", "USE shop", "MSET eu:1 old us:1 old", "ROLE ADD clerk GRANT shop eu:* read");
  const ann = await user("ann", "ROLES clerk");
  const bob = await user("bob", "GRANT 0 * read");
  const [bobsClient, bobsTransaction] = [await bob.binary(), await bob.again()];
  const snapshot = await bobsClient.snapshot();
  await bobsTransaction.ask("BEGIN", "RANGE k");
  const at = `READ AT SNAPSHOT ${await bob.ask("SNAPSHOT TAKE")}`;
  const eve = await user("eve", "GRANT shop * read");
  await root.ask(...ending, "USER SET bob GRANT * * read", "USER SET ann GRANT shop * read");

  await bob.ask("USE shop");
  for (const read of ["GET eu:1", "MGET eu:1 us:1", "SCAN 0", "DBSIZE"])
    expect(await bob.ask(`${at} ${read}`)).toStartWith("NOPERM");
  expect(await bobsTransaction.ask("USE shop", "GET eu:1")).not.toBe("old");
  const then = snapshot.bucket("shop");
  const queries = [() => then.find({}).then(), () => then.find({}).count()];
  for (const read of [() => then.get("eu:1"), () => then.count(), () => Array.fromAsync(then.scan()), ...queries])
    await expect(read()).rejects.toMatchObject({ code: "FORBIDDEN" });

  expect(await ann.ask("USE shop", `${at} GET eu:1`)).toBe("old");
  expect(await ann.ask(`${at} SCAN 0 MATCH eu:*`)).toBe("0 eu:1");
  expect(await ann.ask(`${at} GET us:1`)).toStartWith("NOPERM");
  expect(await eve.ask("USE shop", `${at} GET us:1`)).toBe("old");
  expect(await root.ask(`${at} GET us:1`)).toBe("old");
});

test("a snapshot of a bucket that still exists is read with a right that was granted later", async () => {
  const { root, user } = await house();
  const token = await root.ask("SET k old", "SNAPSHOT TAKE");
  const ann = await user("ann", "GRANT 0 * read");
  expect(await ann.ask(`READ AT SNAPSHOT ${token} GET k`)).toBe("old");
  await root.ask("FLUSHDB");
  const bob = await user("bob", "GRANT 0 * read");
  expect(await bob.ask(`READ AT SNAPSHOT ${token} GET k`)).toStartWith("NOPERM");
});

test("the hot keys of a dropped bucket are not those of the next one", async () => {
  const { root } = await house();
  await root.ask("BUCKET CREATE shop", "USE shop");
  await until(async () => (await root.ask("SET secret 1", "BUCKET HOTKEYS shop")).includes("secret"));
  expect(await root.ask("BUCKET DROP shop", "BUCKET CREATE shop", "BUCKET HOTKEYS shop")).not.toContain("secret");
});

test("keyspace channels are listed only for users who may read their bucket and key", async () => {
  const { root, user } = await house();
  await root.ask("BUCKET CREATE shop", "BUCKET CREATE mine", "BUCKET NUMBER shop 3");
  const ann = await user("ann", "GRANT 0 * read GRANT 3 * read GRANT mine eu:* read");
  const listener = await user("bob", "ROLES reader");
  const hidden = ["__keyspace@shop__:k", "__keyspace@3__:k", "__keyevent@shop__:set", "__keyspace@mine__:us:1"];
  const shown = ["__keyspace@mine__:eu:1", "__keyevent@mine__:set", "news"];
  await listener.ask(...[...hidden, ...shown].map((channel) => `SUBSCRIBE ${channel}`));
  expect(await ann.ask("PUBSUB CHANNELS")).toBe(shown.join(" "));
  expect(await ann.ask(`PUBSUB NUMSUB ${hidden[0]}`)).toBe(`${hidden[0]} 0`);
  expect(await root.ask("PUBSUB CHANNELS")).toBe([...hidden, ...shown].join(" "));
});

test("a quota passes to the next bucket of its name, unless an operator drops the bucket", async () => {
  const { root, user } = await house();
  const ann = await user("ann", "GRANT shop * read,write,admin");
  const limitsAfter = async (who: RespPeer, ...commands: string[]) =>
    /quota-bytes.*rate \d+/.exec(await who.ask(...commands, "BUCKET INFO shop"))[0];
  const given = await limitsAfter(root, "BUCKET CREATE shop QUOTA 4000 KEYS 50 RATE 9000");
  expect(await limitsAfter(ann, "BUCKET DROP shop", "BUCKET CREATE shop")).toBe(given);
  expect(await limitsAfter(ann, "BUCKET DROP shop", "BUCKET CREATE shop QUOTA 0 KEYS 51")).toBe(given);
  const { buckets } = await ann.binary();
  await buckets.drop("shop");
  await buckets.create("shop");
  expect(await limitsAfter(ann, "USE shop", "FLUSHDB")).toBe(given);
  expect(await limitsAfter(ann, "BUCKET DROP shop", "BUCKET CREATE shop KEYS 7")).toBe(given.replace("50", "7"));
  expect(await limitsAfter(ann, "BUCKET DROP shop", "BUCKET CREATE shop")).toBe(given);
  expect(await limitsAfter(root, "BUCKET DROP shop", "BUCKET CREATE shop")).toBe("quota-bytes 0 quota-keys 0 rate 0");
  await ann.ask("BUCKET DROP shop", "BUCKET CREATE shop QUOTA 900 KEYS 7");
  await root.ask("BUCKET QUOTA shop 900");
  expect(await limitsAfter(ann, "BUCKET DROP shop", "BUCKET CREATE shop")).toBe("quota-bytes 900 quota-keys 0 rate 0");
});

test("a schema's refusal describes a stored value only to a user who may read it", async () => {
  const { root, user } = await house({ shards: 2 });
  await root.ask("BUCKET CREATE shop", "USE shop", 'SET k {"secret":1}', 'SET old {"secret":9}');
  await root.ask('BUCKET SCHEMA ADD shop {"additionalProperties":{"maximum":5}}');
  const ways = [
    ["SETRANGE k 10 9"],
    ["MULTI", "SETRANGE k 10 9", "EXPIRE k 99", "EXEC"],
    ["BEGIN", "SETRANGE k 10 9", "COMMIT"],
    ["BEGIN", "EXPIRE old 99", "COMMIT"],
    ["EVAL redis.call('setrange','k',10,9) 0"],
    ["EVAL redis.call('expire','old',99) 0"],
  ];
  for (const rights of ["write", "read,write"]) {
    const peer = await user(rights.replace(",", ""), `GRANT shop * ${rights} GRANT shop other* read`);
    const call = (await peer.binary()).bucket("shop").call("setrange", "k", ["10", "9"]);
    const errors = [await call.catch(({ message }) => message)];
    for (const way of ways) errors.push(await peer.ask("USE shop", ...way));
    for (const error of errors) expect(error).toContain("schema refuses");
    expect(errors.filter((error) => error.includes("secret"))).toEqual(rights === "write" ? [] : errors);
    expect(await peer.ask('SET k {"own":9}')).toContain("$.own");
  }
});

test("the locks of a transaction end with the right to their keys", async () => {
  const { root, user } = await house();
  const ann = await user("ann", "GRANT 0 * read,write");
  const other = await ann.again();
  await ann.ask("BEGIN", "LOCK EXCLUSIVE text");
  await other.ask("BEGIN", "LOCK EXCLUSIVE kept");
  const [locked, revoked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const outcome = (await ann.binary())
    .transaction(async (tx) => {
      await tx.lock(["binary"], { bucket: "0" });
      locked.resolve();
      await revoked.promise;
      await tx.bucket("0").put("kept2", 1);
    })
    .catch((error) => error.code);
  await locked.promise;
  const keys = async () => (await root.ask("LOCKS")).match(/(?<=key )\w+/g).sort();
  expect(await keys()).toEqual(["binary", "kept", "text"]);
  await root.ask("USER SET ann GRANT 0 * read GRANT 0 kept* write");
  const left = await keys();
  revoked.resolve();
  expect([left, await outcome]).toEqual([["kept"], "FORBIDDEN"]);
  expect(await ann.ask("COMMIT")).toStartWith("NOPERM");
  expect(await other.ask("SET kept 1", "COMMIT")).toBe("OK");
});

test("a user without rights takes no snapshot, and every other is sure of four", async () => {
  const { root, user } = await house({ snapshotsMax: 8 });
  const nobody = await user("nobody");
  expect(await nobody.ask("SNAPSHOT TAKE")).toStartWith("NOPERM");
  await expect((await nobody.binary()).snapshot()).rejects.toMatchObject({ code: "FORBIDDEN" });
  const takeAll = async (who: RespPeer): Promise<string[]> => {
    const tokens = [];
    for (let i = 0; i < 12; i++) {
      await root.ask("INCR k");
      tokens.push(await who.ask("SNAPSHOT TAKE"));
    }
    return tokens.filter((token) => !token.startsWith("BUSY"));
  };
  const greedy = await user("greedy", "GRANT 1 * read");
  const tokens = await takeAll(greedy);
  expect(tokens.length).toBe(8);
  // A release with another version releases nothing, so it must not make room.
  for (const token of tokens) await greedy.ask(`SNAPSHOT RELEASE 1-${token.split("-")[1]}`);
  expect(await takeAll(greedy)).toEqual([]);
  const ann = await user("ann", "GRANT 0 * read");
  expect(await ann.ask("BEGIN", "RANGE k")).toBe("nil k 24");
  await ann.ask("COMMIT");
  expect((await takeAll(ann)).length).toBe(4);
});

test("SCRIPT FLUSH removes the scripts of its user, and with the right cluster all", async () => {
  const { root, user } = await house();
  const [ann, nobody] = [await user("ann", "ROLES reader"), await user("nobody")];
  const shas = [await ann.ask("SCRIPT LOAD return(1)"), await nobody.ask("SCRIPT LOAD return(2)")];
  await ann.ask("EVAL return(3) 0");
  shas.push(await nobody.ask("SCRIPT LOAD return(3)"));
  expect(await nobody.ask("SCRIPT FLUSH", `SCRIPT EXISTS ${shas.join(" ")}`)).toBe("1 0 1");
  expect(await root.ask("SCRIPT FLUSH", `SCRIPT EXISTS ${shas.join(" ")}`)).toBe("0 0 0");
});

test("a full cache of scripts takes from the user who has the most", () => {
  const cache = new ScriptCache(new Topics());
  const { sha } = cache.add("return 1", "ann");
  const flood = Array.from({ length: 150 }, (_, i) => cache.add(`return ${i} --${"x".repeat(500_000)}`, "bob").sha);
  expect([sha, flood[0], flood.at(-1)].map((one) => cache.find(one) !== null)).toEqual([true, false, true]);
  expect(cache.byteCount).toBeLessThanOrEqual(64 * 1024 * 1024);
  for (const user of ["ann", "bob"]) cache.flush(user, () => undefined);
  expect([cache.count, cache.byteCount]).toEqual([0, 0]);
});

test("a small script runs while those of another user hold all memory", async () => {
  const { user } = await house({}, { scriptMemoryBytes: 1024 * 1024, scriptTimeMs: 60_000 });
  const [ann, nobody] = [await user("ann", "ROLES reader"), await user("nobody")];
  const holding = (bytes: number, rounds: number) =>
    `local\ts=string.rep('x',${bytes})for\ti=1,${rounds}\tdo\tend\treturn#s`;
  const answers = [];
  for (let i = 0; i < 8; i++) {
    const peer = await nobody.again();
    peer.ask(`EVAL ${holding(950_000 + i, 1e12)} 0`).then((answer) => answers.push(answer));
  }
  // Slow scripts take turns, so the others have taken their memory when this one ends.
  await ann.ask(`EVAL ${holding(1, 3e6)} 0`);
  expect(await ann.ask(`EVAL ${holding(900_000, 3e6)} 0`)).toBe("900000");
  expect(answers).toEqual([]);
  // The scripts that wait for memory begin one after the other.
  await until(async () => (await nobody.ask("SCRIPT KILL")) !== "" && answers.length === 8);
  for (const answer of answers) expect(answer).toContain("SCRIPT KILL");
});

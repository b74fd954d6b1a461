/** Writes that copy long values wait for the shard, and delay only the connections that have sent them. */
import { expect, test } from "bun:test";
import type { Ordering } from "../../../src/cluster/api/request.ts";
import { Write } from "../../../src/cluster/api/write.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { encodeIndexes, indexesKey, NO_INDEXES, withDefinitions } from "../../../src/indexing/upkeep-format.ts";
import { COLLECTION_ROWS } from "../../../src/keys/collections/commands.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { CommandReader, CommandType } from "../../../src/record/command-format.ts";
import { ENTRY_HEADER_BYTES } from "../../../src/record/entry-format.ts";
import { encodeBit } from "../../../src/record/strings/part-format.ts";
import type { Result } from "../../../src/record/result.ts";
import { LeadingGroup, routerOver } from "../leading-group.ts";

const MIB = 1024 * 1024;

function whole(bytes: Uint8Array) {
  return { bytes, start: 0, end: bytes.length };
}

function begin(options = {}) {
  const leading = new LeadingGroup(options);
  leading.acknowledge();
  leading.applyCommitted();
  const router = routerOver([leading]);
  const said: string[] = [];
  const waiter = {
    resolve: (tag: number, result: Result) => {
      said.push(`${tag}:${result.kind === "error" ? result.code : result.kind}`);
    },
  };
  const send = (ordering: Ordering, type: CommandType, key: string, value: Uint8Array, tag = 0): void =>
    router.write(ordering, router.bucket("0"), new Write().set(type, whole(utf8(key)), whole(value)), waiter, tag);
  return {
    leading,
    router,
    said,
    /** Makes a value of so many MiB. */
    heavy: (ordering: Ordering, key: string, mib: number, tag = 0) =>
      send(ordering, CommandType.setBit, key, encodeBit(8 * mib * MIB - 1, 1), tag),
    small: (ordering: Ordering, key: string, tag = 0) => send(ordering, CommandType.put, key, EMPTY_BYTES, tag),
    pop: (ordering: Ordering, key: string, count: number) => {
      const call = encodeArgs(COLLECTION_ROWS.get("lpop").number, ["lpop", key, String(count)]);
      send(ordering, CommandType.changeCollection, key, call);
    },
    /** One transaction that puts so many KiB. */
    puts: (ordering: Ordering, key: string, kib: number) => {
      const put = { kind: "write", type: CommandType.put, modifiers: 0, value: new Uint8Array(1024), expiryMs: 0 };
      const operations = Array.from({ length: kib }, (_, i) => ({ ...put, key: utf8(i === 0 ? key : `${key}:${i}`) }));
      router.transact(ordering, router.bucket("0"), { conditions: [], operations }, waiter, 0);
    },
    read: (ordering: Ordering, key: string, tag: number) =>
      router.read(ordering, router.bucket("0"), whole(utf8(key)), false, waiter, tag),
    /** A turn of the node, at whose beginning everything that was committed is applied. */
    turn: () => {
      leading.acknowledge();
      leading.applyCommitted();
      leading.group.beginTurn();
      router.pump();
      leading.turn();
    },
    /** The keys of all commands that were proposed, in order. */
    proposed: (): string => keysOf(leading).join(" "),
  };
}

function keysOf({ requests }: LeadingGroup): string[] {
  const entries = requests.flatMap((request) => (request.type === "append" ? request.entries : []));
  return entries.flatMap((entry) => {
    const command = new CommandReader().over(entry);
    const keys: string[] = [];
    for (let at = ENTRY_HEADER_BYTES; at < entry.length; keys.push(text(command.key()))) {
      at = command.read(at, entry.length);
      if (at < 0) return [];
    }
    return keys;
  });
}

test("small commands of others overtake writes that would copy too much at once", () => {
  const { leading, router, heavy, small, turn, proposed } = begin();
  const [busy, quiet] = [router.newOrdering(), router.newOrdering()];
  for (let i = 0; i < 4; i++) heavy(busy, `long${i}`, 7);
  for (let i = 0; i < 3; i++) small(quiet, `short${i}`);
  leading.turn();
  expect([proposed(), router.backlog.isCongested()]).toEqual(["long0 long1 short0 short1 short2", false]);
  turn();
  expect(proposed()).toEndWith("short2 long2 long3");
});

test("a connection's own commands stay behind its writes that wait, reads too", () => {
  const { leading, router, heavy, small, read, turn, proposed, said } = begin();
  const [busy, quiet] = [router.newOrdering(), router.newOrdering()];
  heavy(busy, "long0", 10);
  heavy(busy, "long1", 10);
  small(busy, "own", 1);
  read(busy, "own", 2);
  read(quiet, "other", 3);
  leading.turn();
  leading.acknowledge();
  leading.applyCommitted();
  expect([proposed(), said]).toEqual(["long0", ["3:nil"]]);
  turn();
  turn();
  expect([proposed(), said]).toEqual(["long0 long1 own", ["3:nil", "1:ok"]]);
  // The shard answers the read as of the connection's own write.
  expect(leading.requests.findLast(({ type }) => type === "read")).toMatchObject({ minIndex: leading.group.openIndex });
});

test("while the shard catches up no long version is proposed, however little is ahead", () => {
  const { leading, router, heavy, small, turn, proposed } = begin();
  leading.catchUp(true);
  heavy(router.newOrdering(), "long", 1);
  small(router.newOrdering(), "short");
  turn();
  expect(proposed()).toBe("short");
  leading.catchUp(false);
  turn();
  expect(proposed()).toBe("short long");
});

test("pops of many members wait for each other, and not for compaction", () => {
  const { leading, router, pop, turn, proposed } = begin();
  leading.catchUp(true);
  for (const key of ["a", "b", "c"]) pop(router.newOrdering(), key, 30_000);
  pop(router.newOrdering(), "few", 10);
  leading.turn();
  expect(proposed()).toBe("a b few");
  for (let i = 0; i < 3; i++) turn();
  expect(proposed()).toBe("a b few c");
});

test("pops do not keep a long copy out", () => {
  const { leading, router, pop, heavy, proposed } = begin();
  pop(router.newOrdering(), "popped", 30_000);
  heavy(router.newOrdering(), "long", 16);
  leading.turn();
  expect(proposed()).toBe("popped long");
});

test("what waits for a client that has gone is not executed", () => {
  const { leading, router, heavy, turn, proposed, said } = begin();
  const [gone, other] = [router.newOrdering(), router.newOrdering()];
  heavy(other, "long0", 10);
  heavy(gone, "long1", 10, 1);
  heavy(other, "long2", 5);
  router.endOrdering(gone);
  leading.turn();
  turn();
  expect([proposed(), said]).toEqual(["long0 long2", ["1:UNAVAILABLE"]]);
});

test("all clients are paused only when what waits takes too much memory", () => {
  const { router, small, heavy } = begin();
  const busy = router.newOrdering();
  heavy(busy, "long0", 10);
  heavy(busy, "long1", 10);
  expect(router.backlog.isCongested()).toBe(false);
  for (let i = 0; i < 40_000; i++) small(busy, "k".repeat(800));
  expect(router.backlog.isCongested()).toBe(true);
});

test.each([
  [true, "many0 short"],
  [false, "many0 many1 short"],
])("a write of many documents waits for the one before it if its bucket has an index: %p", (hasIndex, first) => {
  const { leading, router, puts, small, turn, proposed } = begin();
  const definitions = hasIndex ? [{ ...parseDefinition("by", { fields: { a: "number" } }), number: 1 }] : [];
  const value = encodeIndexes(withDefinitions(NO_INDEXES, definitions));
  leading.group.indexes.learn({ key: indexesKey(router.bucket("0").id), value });
  for (const name of ["many0", "many1"]) puts(router.newOrdering(), name, 800);
  small(router.newOrdering(), "short");
  leading.turn();
  expect(proposed()).toBe(first);
  turn();
  expect(proposed().split(" ").sort()).toEqual(["many0", "many1", "short"]);
});

test("a write with a long reply waits for an overdrawn pool, unless a peer has forwarded it", () => {
  const { leading, router, heavy, turn } = begin({ memory: { open: () => undefined, delaysReply: () => true } });
  heavy(router.newOrdering(), "long", 1);
  for (let i = 0; i < 2; i++) turn();
  const take = new Write().set(CommandType.getDelete, whole(utf8("long")), whole(EMPTY_BYTES));
  take.bucket = router.bucket("0").id;
  const { admission } = leading.group;
  expect([admission.isTooHeavy(take), admission.isTooHeavy(take, "forwarded")]).toEqual([true, false]);
});

test("a poll whose long reply is a guess waits only for a pool that is far overdrawn", () => {
  const memory = { open: () => undefined, delaysReply: () => true, isFarOverdrawn: false };
  const { leading, router } = begin({ memory });
  const call = encodeArgs(COLLECTION_ROWS.get("xreadgroup").number, "xreadgroup GROUP g c STREAMS key >".split(" "));
  const poll = new Write().set(CommandType.changeCollection, whole(utf8("key")), whole(call));
  poll.bucket = router.bucket("0").id;
  expect(leading.group.admission.isTooHeavy(poll)).toBe(false);
  memory.isFarOverdrawn = true;
  expect(leading.group.admission.isTooHeavy(poll)).toBe(true);
});

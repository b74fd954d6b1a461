/** ACL SETUSER on an open node leaves `default` open to its own machine, as Redis does, until somebody closes it. */
import { afterEach, expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { BinaryClient, HELLO } from "../binary/binary-client.ts";
import { fakeAccess } from "../fake-access.ts";
import { command, exchange, RawClient, type StartedPort, startPort } from "../started-port.ts";
import { textsIn } from "./port-client.ts";

const NO_LOGIN = "-NOAUTH Authentication required.\r\n";
const started: StartedPort[] = [];
afterEach(() => {
  for (const port of started.splice(0)) port.stop();
});

/** What each line gets, from a new connection. */
function openPort(leavesDefaultOpen = true): (...lines: readonly string[]) => Promise<string> {
  const server = startPort({}, { access: fakeAccess({ leavesDefaultOpen }).access });
  started.push(server);
  return async (...lines) => {
    const client = await RawClient.open(server.port);
    const text = await client.send([...lines, "QUIT"].map((line) => `${line}\r\n`).join("")).untilClosed();
    return text.slice(0, -"+OK\r\n".length);
  };
}

const WORKER = "ACL SETUSER worker on >worker-secret allkeys +@read";

test("the creator of a user is not locked out, and the user has their own rights", async () => {
  const say = openPort();
  expect(textsIn(await say("ACL LIST"))).toEqual(["user default on ~* +@all"]);
  expect(await say(WORKER)).toBe("+OK\r\n");
  expect(await say("SET k v", "ACL WHOAMI")).toBe("+OK\r\n$7\r\ndefault\r\n");
  expect(await say("AUTH default anything", "AUTH worker worker-secret", "GET k", "SET k w")).toMatch(
    /^\+OK\r\n\+OK\r\n\$1\r\nv\r\n-NOPERM /,
  );
  expect(await say("AUTH worker other-secret")).toStartWith("-WRONGPASS");
  expect(textsIn(await say("ACL LIST"))).toEqual(["user default on ~* +@all", "user worker on ~* -@all +@read"]);
  expect(await say("ACL DELUSER worker", "ACL USERS")).toBe(":1\r\n*1\r\n$7\r\ndefault\r\n");
});

test("a client of the binary protocol logs in beside the open default, and has its own rights", async () => {
  await openPort()(WORKER);
  const client = await BinaryClient.open(started[0]!.port, null);
  const hello = (password: string) =>
    client.call({ ...HELLO, credentials: { kind: "password", user: "worker", password } });
  expect(await hello("other-secret")).toMatchObject({ code: "BAD_CREDENTIALS" });
  expect(await hello("worker-secret")).toMatchObject({ type: "welcome" });
  expect(await client.do({ type: "persist", key: utf8("k") })).toMatchObject({ code: "FORBIDDEN" });
  client.close();
});

test.each([
  ["ACL SETUSER default off", "ACL SETUSER boss on >boss-secret allkeys +@all"],
  ["CONFIG SET requirepass default-secret", "PING"],
  ["ACL SETUSER default >default-secret", "PING"],
  ["USER ADD other PASSWORD other-secret ROLES admin,cluster", "PING"],
])("%s closes it", async (closing, first) => {
  const say = openPort();
  await say(WORKER, first);
  expect(await say("SET k v")).toBe("+OK\r\n");
  expect(await say(closing)).toStartWith("+OK\r\n");
  expect(await say("SET k v")).toBe(NO_LOGIN);
});

test("default stays closed when the user who closed it is removed", async () => {
  const say = openPort();
  await say("ACL SETUSER boss on >boss-secret allkeys +@all");
  await say("USER ADD other PASSWORD other-secret ROLES cluster");
  expect(await say("AUTH boss boss-secret", "ACL DELUSER other")).toBe("+OK\r\n:1\r\n");
  expect(await say("SET k v")).toBe(NO_LOGIN);
});

test("default is not switched off while nobody else may manage users", async () => {
  const say = openPort();
  await say(WORKER);
  expect(await say("ACL SETUSER default off")).toStartWith("-ERR nobody would be left");
  expect(await say("SET k v")).toBe("+OK\r\n");
});

test("elsewhere the first user closes the node", async () => {
  const say = openPort(false);
  expect(await say(WORKER)).toStartWith("-ERR nobody would be left");
  expect(await say("ACL SETUSER boss on >boss-secret allkeys +@all")).toStartWith("+OK\r\n");
  expect(await say("SET k v")).toBe(NO_LOGIN);
});

test("RESET leaves nothing of a user, as tools for Redis begin when they make one", async () => {
  const say = openPort();
  await say(WORKER);
  const anew = "ACL SETUSER worker >lost-secret reset on >fresh-secret ~app:* resetchannels &news:* +@write";
  expect(await say(anew)).toBe("+OK\r\n");
  expect(textsIn(await say("ACL LIST"))).toContain("user worker on ~app:* -@all +@write");
  expect(await say("AUTH worker worker-secret")).toStartWith("-WRONGPASS");
  expect(await say("AUTH worker fresh-secret", "SET app:1 x", "GET app:1")).toMatch(/^\+OK\r\n\+OK\r\n-NOPERM /);
  expect(await say("ACL SETUSER worker resetpass")).toBe("+OK\r\n");
  expect(await say("AUTH worker fresh-secret")).toStartWith("-WRONGPASS");
  expect(await say("ACL SETUSER worker reset")).toBe("+OK\r\n");
  expect(textsIn(await say("ACL LIST"))).toContain("user worker off -@all");
});

test("the password of default is changed, but not removed, by an empty requirepass", async () => {
  const say = openPort();
  expect(await say("CONFIG SET requirepass default-secret")).toBe("+OK\r\n");
  expect(await say("AUTH default-secret", 'CONFIG SET requirepass ""')).toContain("can be changed, but not removed");
});

test("a password may have any bytes, and only these open", async () => {
  const { access } = fakeAccess({ leavesDefaultOpen: true });
  const server = startPort({}, { access });
  started.push(server);
  const ask = (...words) => exchange(server.port, command(...words));
  const secret = new Uint8Array([0xff, 0, 0x80, 0xc3, 0x28, 10, 13, 0xfe]);
  expect(await ask("ACL", "SETUSER", "bob", "on", Buffer.concat([utf8(">"), secret]))).toBe("+OK\r\n");
  expect(await ask("AUTH", "bob", secret)).toBe("+OK\r\n");
  expect(await ask("AUTH", "bob", secret.with(0, 0xfd))).toStartWith("-WRONGPASS");
  expect(await ask("CONFIG", "SET", "requirepass", secret)).toBe("+OK\r\n");
  const wrong = await exchange(
    server.port,
    Buffer.concat([command("AUTH", secret.with(2, 0x81)), command("AUTH", secret)]),
  );
  expect(wrong).toMatch(/^-WRONGPASS .*\r\n\+OK\r\n$/);
});

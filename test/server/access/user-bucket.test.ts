/** The connections of a user start in the bucket that the user was given. */
import { afterEach, expect, test } from "bun:test";
import type { RawClient, StartedPort } from "../started-port.ts";
import { type ClosedPort, startClosedPort } from "./closed-port.ts";
import { loggedIn, type Say, textsIn } from "./port-client.ts";

let started: StartedPort | null = null;
const clients: RawClient[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.close();
  started?.stop();
});

/** With the buckets `orders` and `stock`, and ann, who may do everything and whose bucket is `orders`. Each bucket has its name in a key. */
async function portWithAnn(): Promise<{ root: Say; as: (login: string) => Promise<Say>; closed: ClosedPort }> {
  const closed = startClosedPort();
  started = closed.started;
  const { port } = closed.started;
  const as = (login: string): Promise<Say> => loggedIn(port, login, clients);
  const root = await as("default default-secret");
  for (const name of ["orders", "stock", "3", "0"]) {
    expect(await root(`USE ${name}`)).toBe("+OK\r\n");
    expect(await root(`SET name ${name}`)).toBe("+OK\r\n");
  }
  expect(await root("USER SET ann GRANT * * all BUCKET orders")).toBe("+OK\r\n");
  return { root, as, closed };
}

async function bucketOf(say: Say): Promise<string | undefined> {
  return textsIn(await say("GET name"))[0];
}

test("AUTH and HELLO start in it, with a password and with a token; SELECT and USE leave it", async () => {
  const { root, as } = await portWithAnn();
  const ann = await as("ann ann-secret");
  expect(await bucketOf(ann)).toBe("orders");
  expect(await ann("SET k v")).toBe("+OK\r\n");
  expect(await root("GET k")).toBe("$-1\r\n");
  expect(await root("HELLO 2 AUTH ann ann-secret")).toContain("redis");
  expect(await root("GET k")).toBe("$1\r\nv\r\n");
  const token = /ey[\w.-]+/.exec(await (await as("default default-secret"))("TOKEN ISSUE ann 60"))?.[0] ?? "";
  expect(await bucketOf(await as(`token ${token}`))).toBe("orders");
  for (const [line, bucket] of [
    ["SELECT 3", "3"],
    ["USE stock", "stock"],
    ["SELECT 0", "0"],
  ] as const) {
    expect(await ann(line)).toBe("+OK\r\n");
    expect(await bucketOf(ann)).toBe(bucket);
  }
});

test("a renewed login of the same user changes no bucket, that of another user does", async () => {
  const { root, as } = await portWithAnn();
  const ann = await as("ann ann-secret");
  await ann("USE stock");
  expect(await ann("AUTH ann ann-secret")).toBe("+OK\r\n");
  expect(await bucketOf(ann)).toBe("stock");
  expect(await ann("AUTH ann another-secret")).toStartWith("-WRONGPASS");
  expect(await bucketOf(ann)).toBe("stock");
  await root("USE stock");
  expect(await root("AUTH ann ann-secret")).toBe("+OK\r\n");
  expect(await bucketOf(root)).toBe("orders");
  expect(await root("AUTH default-secret")).toBe("+OK\r\n");
  expect(await bucketOf(root)).toBe("orders");
  expect(await root("RESET\r\nAUTH default-secret")).toBe("+RESET\r\n+OK\r\n");
  expect(await bucketOf(root)).toBe("0");
});

test("a bucket that is gone refuses every command on keys, until the connection chooses another", async () => {
  const { root, as } = await portWithAnn();
  expect(await root("BUCKET DROP orders")).toBe("+OK\r\n");
  const ann = await as("ann ann-secret");
  expect(await ann("SET k v")).toMatch(/^-ERR no .*orders/);
  expect(await root("GET k")).toBe("$-1\r\n");
  expect(await ann("SELECT 0")).toBe("+OK\r\n");
  expect(await ann("SET k v")).toBe("+OK\r\n");
});

test("USER and ACL set, show and remove it; what is left out stays", async () => {
  const { root, closed } = await portWithAnn();
  expect(textsIn(await root("USER INFO ann")).slice(-2)).toEqual(["bucket", "orders"]);
  expect(await root("USER SET ann RATE 9")).toBe("+OK\r\n");
  expect(textsIn(await root("ACL GETUSER ann")).slice(-2)).toEqual(["bucket", "orders"]);
  expect(await root("ACL SETUSER ann bucket=stock")).toBe("+OK\r\n");
  expect(textsIn(await root("ACL LIST"))).toContain("user ann on role:reader bucket=stock ~* +@all");
  expect(await root("ACL SETUSER ann nobucket")).toBe("+OK\r\n");
  expect(textsIn(await root("USER INFO ann"))).not.toContain("bucket");
  expect(textsIn(await root("ACL GETUSER ann"))).not.toContain("bucket");
  expect(await root("USER ADD bob PASSWORD bob-secret BUCKET stock")).toBe("+OK\r\n");
  expect(textsIn(await root("USER INFO bob")).at(-1)).toBe("stock");
  expect(await root("USER SET bob NOBUCKET")).toBe("+OK\r\n");
  expect(textsIn(await root("USER INFO bob"))).not.toContain("bucket");
  expect(closed.memory.content).toContain('"details":{"password":"new","bucket":"stock"}');
  expect(closed.memory.content).toContain('"details":{"rules":["bucket=stock"]}');
});

test.each([
  ["USER SET ann BUCKET order", /^-ERR no such bucket: order\r\n$/],
  ["USER ADD eve PASSWORD eve-secret BUCKET order", /^-ERR no such bucket: order\r\n$/],
  ["ACL SETUSER ann bucket=order", /^-ERR no such bucket: order\r\n$/],
  ["USER SET ann BUCKET a/b", /^-ERR .*name/],
  ["ACL SETUSER ann bucket=", /^-ERR .*name/],
  ["USER SET ann BUCKET", /^-ERR syntax error at 'BUCKET'/],
])("%s is refused and changes nothing", async (line, error) => {
  const { root, closed } = await portWithAnn();
  const before = closed.access.content.version;
  expect(await root(line)).toMatch(error);
  expect(closed.access.content.version).toBe(before);
});

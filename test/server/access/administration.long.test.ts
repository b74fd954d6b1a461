/** The functions of server/admin/ check the same rights and write the same audit records for REST as for RESP. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../../src/client.ts";
import type { EnvelopeError } from "../../../src/core/errors.ts";
import { awaited, runCatching, type Waiting } from "../../../src/core/waiting.ts";
import { ConnectionLogin } from "../../../src/server/access/connection-login.ts";
import { ANYBODY, NOBODY } from "../../../src/server/access/principal.ts";
import { isOperator, perform } from "../../../src/server/admin/actor.ts";
import { LoginActor } from "../../../src/server/admin/login-actor.ts";
import { requester, basic, type Served, serve, until } from "../http/served.ts";
import { startClosedPort } from "./closed-port.ts";

const PASSWORD = "long-enough";
const TOKEN_ID = "0123456789abcdef".repeat(2);
const GRANTS = [{ bucket: "b", prefix: "p", rights: ["read"] }];
/** The same call in both protocols. The calls remove what they add. */
const CALLS: readonly (readonly [command: string, request: string, body?: object])[] = [
  ["ROLE ADD r GRANT b p* read", "POST /v1/roles", { name: "r", grants: GRANTS }],
  ["ROLE ADD r GRANT b p* read", "POST /v1/roles", { name: "r", grants: GRANTS }],
  ["ROLE SET r GRANT b p* read", "PUT /v1/roles/r", { grants: GRANTS }],
  ["ROLE INFO r", "GET /v1/roles/r"],
  ["ROLE LIST", "GET /v1/roles"],
  ["USER ADD u PASSWORD short", "POST /v1/users", { name: "u", password: "short" }],
  [`USER ADD >u PASSWORD ${PASSWORD}`, "POST /v1/users", { name: ">u", password: PASSWORD }],
  [`USER ADD u PASSWORD ${PASSWORD} ROLES r`, "POST /v1/users", { name: "u", password: PASSWORD, roles: ["r"] }],
  ["USER SET u RATE 5 DISABLED", "PATCH /v1/users/u", { rate: 5, enabled: false }],
  ["USER INFO u", "GET /v1/users/u"],
  ["USER INFO ann", "GET /v1/users/ann"],
  ["USER LIST", "GET /v1/users"],
  ["USER UNLOCK u", "POST /v1/users/u/unlock"],
  ["USER PASSWORD old short", "PUT /v1/session/password", { oldPassword: "old", password: "short" }],
  ["TOKEN ISSUE none 9 GRANT b p* read", "POST /v1/tokens", { user: "none", seconds: 9, grants: GRANTS }],
  [`TOKEN REVOKE ${TOKEN_ID}`, `DELETE /v1/tokens/${TOKEN_ID}`],
  ["TOKEN REVOKE abc", "DELETE /v1/tokens/abc"],
  ["TOKEN REVOKE a.b.c", "DELETE /v1/tokens/a.b.c"],
  ["TOKEN REVOKE USER u", "DELETE /v1/users/u/tokens"],
  ["TOKEN ROTATE NOW", "POST /v1/token-keys", { now: true }],
  ["TOKEN LIST", "GET /v1/tokens"],
  ["ROLE DEL r", "DELETE /v1/roles/r"],
  ["ROLE DEL r FORCE", "DELETE /v1/roles/r?force"],
  ["USER DEL u", "DELETE /v1/users/u"],
  ["BUCKET ALTER 0 HISTORY 0", "PATCH /v1/buckets/0", { history: 0 }],
  ["BUCKET QUOTA 1 KEYS 9", "PATCH /v1/buckets/1", { quotaKeys: 9 }],
  ["BUCKET MOVE 2 SHARD 0 FORGETPAST NOWAIT", "POST /v1/buckets/2/move", { to: "shard", shard: 0, forgetPast: true }],
  ["BUCKET MOVE 3 SHARD 7", "POST /v1/buckets/3/move", { to: "shard", shard: 7 }],
  ["BUCKET MOVE 3 CANCEL", "DELETE /v1/buckets/3/move"],
  ["GROWTH PLAN 1", "GET /v1/growth/plan?shards=1"],
  ["GROWTH START 1 FORGETPAST", "POST /v1/growth", { shards: 1, forgetPast: true }],
  ["GROWTH STATUS", "GET /v1/growth"],
  ["GROWTH CANCEL", "DELETE /v1/growth"],
];

let path: string;
let served: Served;
let root: Served["ask"];
let markCount = 0;

beforeAll(async () => {
  path = mkdtempSync(join(tmpdir(), "edb-admin-"));
  served = await serve({ rateDelayMs: 0 }, { path, shards: 1 });
  await served.ask("POST /v1/users", { name: "root", password: PASSWORD, roles: ["admin", "cluster"] });
  root = requester(served.address, basic("root", PASSWORD));
  await root("POST /v1/users", { name: "ann", password: PASSWORD, roles: ["reader"] });
});
afterAll(async () => {
  await served.database.close();
  rmSync(path, { recursive: true });
});

function recordsIn(log: string): string[] {
  const lines = log.split("\n").filter((line) => /"event":"(act|ended|denied)"/.test(line));
  return lines.map((line) => {
    const { event, user, command, bucket, outcome, details } = JSON.parse(line);
    return JSON.stringify([event, user, command, bucket, outcome, details]);
  });
}

/** The audit records of `run`. An act before and one after it mark their place in the log. */
async function recordsOf(run: () => Promise<void>): Promise<string[]> {
  const name = `mark${++markCount}`;
  await root(`DELETE /v1/users/${name}-start`);
  await run();
  await root(`DELETE /v1/users/${name}-end`);
  const records = recordsIn(readFileSync(join(path, "audit.log"), "utf8").replace(/[^\n]*$/, ""));
  const start = records.findLastIndex((record) => record.includes(`${name}-start`));
  return records.slice(start + 1).filter((record) => !record.includes(`${name}-end`));
}

test.each(["root", "ann"])("%s gets the same errors and audit records over REST as over RESP", async (user) => {
  const redis = new Bun.RedisClient(`redis://${user}:${PASSWORD}@${served.client}`);
  const ask = requester(served.address, basic(user, PASSWORD));
  const errors: Record<string, unknown[]> = { resp: [], rest: [] };
  const overResp = await recordsOf(async () => {
    for (const [command] of CALLS) {
      const [name = "", ...words] = command.split(" ");
      const error = await redis.send(name, words).then(
        () => undefined,
        (error) => error.message.replace(/^\w+ /, ""),
      );
      errors.resp!.push(error);
    }
  });
  redis.close();
  const overRest = await recordsOf(async () => {
    for (const [, request, body] of CALLS) errors.rest!.push((await ask(request, body)).json?.error?.message);
  });
  expect(errors.rest).toEqual(errors.resp!);
  expect(overRest).toEqual(overResp);
  expect(overRest.length).toBeGreaterThan(20);
});

test("a change of a bucket that needs two rights is refused before any of it is recorded", async () => {
  await root("POST /v1/users", { name: "operator", password: PASSWORD, roles: ["cluster"] });
  const records = await recordsOf(async () => {
    await served.ask("PATCH /v1/buckets/0", { rate: 5, history: 0 }, basic("operator", PASSWORD));
  });
  expect(records).toEqual(['["denied","operator","bucket|alter 0","0","command",null]']);
});

test("the audit log names the bucket and the settings of a change, in every protocol", async () => {
  await using client = await connect({ nodes: [served.client], user: "root", password: PASSWORD });
  const redis = new Bun.RedisClient(`redis://root:${PASSWORD}@${served.client}`);
  const records = await recordsOf(async () => {
    await redis.send("BUCKET", ["CREATE", "o", "QUOTA", "1KiB"]);
    await root("PATCH /v1/buckets/o", { history: "3h" });
    await client.buckets.alter("o", { quotaKeys: 2000 });
    await redis.send("BUCKET", ["DROP", "o"]);
  });
  redis.close();
  expect(records.map((line) => JSON.parse(line)).filter(([event]) => event === "act")).toEqual([
    ["act", "root", "bucket|create o", "o", "asked", { quotaBytes: 1024 }],
    ["act", "root", "bucket|alter o", "o", "asked", { history: 10_800_000 }],
    ["act", "root", "bucket|quota o", "o", "asked", { quotaKeys: 2000 }],
    ["act", "root", "bucket|drop o", "o", "asked", null],
  ]);
});

test("the typed client needs the right cluster to grow and move, and its orders are audited", async () => {
  const records = await recordsOf(async () => {
    for (const user of ["ann", "root"]) {
      await using client = await connect({ nodes: [served.client], user, password: PASSWORD });
      const codeOf = (call: Promise<unknown>) =>
        call.then(
          () => "done",
          ({ code }) => code,
        );
      const codes = [
        await codeOf(client.buckets.move("4", { shard: 0 })),
        await codeOf(client.grow(1, { forgetPast: true })),
        await codeOf(client.growth.status()),
      ];
      expect(codes).toEqual(Array(3).fill(user === "ann" ? "FORBIDDEN" : "done"));
    }
  });
  expect(records.map((line) => JSON.parse(line)).filter(([event]) => event === "act")).toEqual([
    ["act", "root", "bucket|move 4", "4", "asked", { to: "shard 0" }],
    ["act", "root", "growth|start 1", "", "asked", { forgetPast: "true" }],
  ]);
});

test("the refusal of a growth or a move names the missing right on every port", async () => {
  await using client = await connect({ nodes: [served.client], user: "ann", password: PASSWORD });
  const redis = new Bun.RedisClient(`redis://ann:${PASSWORD}@${served.client}`);
  const refusals = await Promise.allSettled([
    client.buckets.move("4", { shard: 0 }),
    client.grow(2),
    redis.send("BUCKET", ["MOVE", "4", "SPREAD"]),
    redis.send("GROWTH", ["STATUS"]),
  ]);
  redis.close();
  const ann = requester(served.address, basic("ann", PASSWORD));
  const messages = [...refusals.map(({ reason }) => reason.message), (await ann("GET /v1/growth")).json.error.message];
  expect(messages).toEqual(Array(5).fill(expect.stringContaining("it needs the right cluster")));
});

test("text that cannot be the id of a token is not reported as revoked", async () => {
  const { id } = (await root("POST /v1/tokens", { user: "ann", seconds: 60 })).json;
  for (const text of [id.slice(0, -1), "ann"]) {
    const { outcome, json } = await root(`DELETE /v1/tokens/${text}`);
    expect([outcome, json?.error.message]).toEqual(["400 INVALID_ARGUMENT", expect.stringContaining("32 hex")]);
    expect((await root("GET /v1/tokens")).json.revoked).not.toContain(text);
  }
});

test("an id with one wrong digit, or two exchanged ones, is not reported as revoked", async () => {
  const { id } = (await root("POST /v1/tokens", { user: "ann", seconds: 60 })).json;
  const replaced = (at: number, digits: string) => id.slice(0, at) + digits + id.slice(at + digits.length);
  const slips = [...id].flatMap((digit, at) => [
    replaced(at, digit === "0" ? "1" : "0"),
    replaced(at, (id[at + 1] ?? "") + digit),
  ]);
  for (const slip of slips.filter((text) => text !== id))
    expect((await root(`DELETE /v1/tokens/${slip}`)).json?.error.message).toContain("typing error");
  expect((await root(`DELETE /v1/tokens/${id}`)).status).toBe(204);
});

test("a grant on a bucket with a stray space or an impossible name is refused", async () => {
  const outcomes = async (bucket: string) => {
    const grants = [{ bucket, rights: ["read"] }];
    const answers = [
      await root("POST /v1/roles", { name: "slip", grants }),
      await root("POST /v1/users", { name: "slip", password: PASSWORD, grants }),
      await root("POST /v1/tokens", { user: "ann", seconds: 60, grants }),
    ];
    return answers.map(({ status }) => status < 300);
  };
  for (const bucket of ["cities ", " cit*", "a/b"]) expect(await outcomes(bucket)).toEqual([false, false, false]);
  await root("POST /v1/buckets", { name: "cities " });
  expect(await outcomes("cities ")).toEqual([true, true, true]);
  await root("DELETE /v1/buckets/cities%20");
  const { grants } = (await root("GET /v1/users/slip")).json;
  expect((await root("PATCH /v1/users/slip", { grants })).status).toBeLessThan(300);
  for (const kind of ["users", "roles"]) await root(`DELETE /v1/${kind}/slip`);
});

test("the refusal to remove a built-in role says that it is one", async () => {
  const { status, json } = await root("DELETE /v1/roles/reader");
  expect([status, json.error.message]).toEqual([404, expect.stringMatching(/^there is no such role.*built in/)]);
});

test("calls of administration count against the user's rate", async () => {
  await root("POST /v1/users", { name: "slow", password: PASSWORD, rate: 10 });
  const { json } = await root("POST /v1/tokens", { user: "slow", seconds: 60 });
  const slow = requester(served.address, { authorization: `Bearer ${json.token}` });
  const replies = await Promise.all(Array.from({ length: 40 }, () => slow("GET /v1/users/slow")));
  expect(new Set(replies.map(({ outcome }) => outcome))).toEqual(new Set(["200", "429 RATE_LIMITED"]));
});

const task = (command: string) => ({ command, permits: isOperator, isAct: true });

/** An operator whose login and connection the test can end, with an audit log in memory. */
async function startOperator() {
  const { access, memory, started } = await startClosedPort();
  const port = started.clientPort;
  const owner = { remoteAddress: "127.0.0.1:1", principalChanged: () => {}, abort: () => {} };
  const login = new ConnectionLogin(access, port.clock, owner);
  login.principal = ANYBODY;
  const client = { port, login, remoteAddress: owner.remoteAddress, share: null as never, isGone: false };
  const actor = new LoginActor(client, "0");
  const act = (work: () => Waiting) =>
    new Promise<EnvelopeError | null>((resolve) => runCatching(perform(actor, task("outer"), work), resolve));
  return { client, actor, act, memory, stop: () => started.stop() };
}

test("an act does not run if its record fails, or if the right ends while it is written", async () => {
  const { client, act, memory, stop } = await startOperator();
  let runCount = 0;
  const work = () => awaited((done) => done(++runCount));
  const outcome = act(work);
  client.login.principal = NOBODY;
  expect((await outcome)?.code).toBe("UNAUTHENTICATED");
  client.login.principal = ANYBODY;
  memory.isFull = true;
  expect((await act(work))?.code).toBe("IO");
  expect(runCount).toBe(0);
  memory.isFull = false;
  await stop();
});

test("every act gets its outcome in the audit log when the client goes between two records", async () => {
  const { client, actor, act, memory, stop } = await startOperator();
  const outcome = act(() => {
    queueMicrotask(() => {
      client.isGone = true;
    });
    return perform(actor, task("inner"), () => awaited((done) => done(null)));
  });
  expect((await outcome)?.code).toBe("CANCELLED");
  await until(() => recordsIn(memory.content).length === 4);
  expect(recordsIn(memory.content).slice(2).join()).toMatch(/"inner","0","not done.*"outer","0","UNKNOWN not done/);
  await stop();
});

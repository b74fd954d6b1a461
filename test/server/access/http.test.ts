/** The HTTP port of a node with users: who is let in, and what refusals leave in the audit log. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import type { NodeStatus } from "../../../src/server/http/http-node.ts";
import { type StartedHttp, startHttp } from "../started-http.ts";
import { type ClosedPort, startClosedPort } from "./closed-port.ts";

const STATUS: NodeStatus = {
  ...{ node: "n1", cluster: "c\u202e", version: "0", shards: [], members: [], features: [], figures: {} },
  addresses: { client: "", peer: null, http: null },
};

let closed: ClosedPort;
let http: StartedHttp;
beforeEach(() => {
  closed = startClosedPort();
  http = startHttp(closed.access, () => STATUS);
});
afterEach(async () => {
  closed.started.stop();
  http.stop();
});

function ask(authorization: string | null): Promise<Response> {
  return fetch(`http://${http.address}/status`, { headers: authorization === null ? {} : { authorization } });
}

const basic = (user: string, password: string): string => `Basic ${btoa(`${user}:${password}`)}`;

test("requests without a good login are refused, and each is in the audit log", async () => {
  for (const given of [null, "Basic ???", "Digest x", basic("ann", "wrong"), "Bearer a.b.c"]) {
    const answer = await ask(given);
    expect([given, answer.status, answer.headers.has("www-authenticate")]).toEqual([given, 401, true]);
  }
  const denied = closed.memory.content.split("\n").filter((line) => line.includes('"command":"http GET /status"'));
  expect(denied.length).toBe(5);
  expect(denied[0]).toContain('"event":"denied","user":"","address":"127.0.0.1"');
  const answer = await ask(basic("ann", "ann-secret"));
  expect([answer.status, (await answer.json()) as NodeStatus]).toEqual([200, STATUS]);
});

test("whoever guesses is told to wait, others at that address are let in, and names are escaped", async () => {
  const beganMs = performance.now();
  const statuses: number[] = [];
  for (let i = 0; i < 12; i++) statuses.push((await ask(basic("ann", `guess-${i}`))).status);
  expect(statuses.slice(9)).toEqual([401, 429, 429]);
  const waitSeconds = Number((await ask(basic("ann", "ann-secret"))).headers.get("retry-after"));
  expect(waitSeconds).toBeWithin(30 - (performance.now() - beganMs) / 1000, 31);
  const answer = await ask(basic("default", "default-secret"));
  expect([answer.status, await answer.text()]).toEqual([200, expect.stringContaining('"cluster":"c\\u202e"')]);
});

/** Logins: everybody wrong is answered alike, guessing is throttled, a flood keeps nobody else out, tokens end. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import type { Clock } from "../../../src/env/clock.ts";
import { RealClock } from "../../../src/env/real-clock.ts";
import { realPasswords } from "../../../src/env/real-passwords.ts";
import type { UserRecord } from "../../../src/record/system/access-format.ts";
import { Access, type LoginOutcome } from "../../../src/server/access/access.ts";
import { AttemptBudget } from "../../../src/server/access/login-throttle.ts";
import { PasswordQueue } from "../../../src/server/access/password-checks.ts";
import { readToken, signToken, type TokenClaims } from "../../../src/server/access/tokens.ts";
import { runCatching } from "../../../src/core/waiting.ts";
import { type FakeAccess, fakeAccess } from "../fake-access.ts";

/** A clock that stands until it is moved. */
class HeldClock implements Clock {
  nowMs = 1_700_000_000_000;
  sinceMs = 0;
  readonly #real = new RealClock();
  readonly wallMs = (): number => this.nowMs;
  readonly monotonicMs = (): number => this.sinceMs;
  readonly after = (ms: number, run: () => void) => this.#real.after(ms, run);
  readonly soon = (run: () => void): void => this.#real.soon(run);
}

const HERE = "10.0.0.1:5000";
const ELSEWHERE = "10.0.0.2:5000";

function login(fake: FakeAccess, user: string, password: string, address = HERE): Promise<LoginOutcome> {
  return new Promise((resolve) => fake.access.login(user, utf8(password), address, resolve));
}

function started(clock: Clock = new HeldClock()): FakeAccess {
  const fake = fakeAccess({ clock });
  fake.enter("root", ["admin", "cluster"]);
  fake.enter("ann", ["reader"]);
  return fake;
}

test("the right password opens; a wrong one, no such user and a user without a way in are answered alike", async () => {
  const fake = started();
  expect(await login(fake, "ann", "ann-secret")).toMatchObject({ kind: "in", identity: { user: "ann", token: null } });
  const { users } = fake.access.content;
  const off = { ...users.get("ann")!, enabled: false, revision: 0, id: 0 };
  runCatching(fake.access.admin.change("users", "off", 0, off));
  const before = fake.passwords.checkCount;
  const tries = [
    ["ann", "wrong-one"],
    ["nobody", "ann-secret"],
    ["off", "ann-secret"],
    ["", "ann-secret"],
    ["ann", ""],
  ] as const;
  for (const [at, [user, password]] of tries.entries()) {
    expect(await login(fake, user, password, `10.0.1.${at}:1`)).toEqual({ kind: "wrong" });
  }
  // Each of them cost a check of a hash.
  expect(fake.passwords.checkCount - before).toBe(tries.length);
});

test("the hash that nobody has is checked like any other", async () => {
  const { access } = started();
  const seen: string[] = [];
  const passwords = {
    hash: realPasswords.hash,
    verify: (password: Uint8Array, hash: string) => {
      seen.push(hash);
      return realPasswords.verify(password, hash);
    },
  };
  const quiet = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  const options = { mayBeOpen: true, checksMax: 1 };
  const real = new Access(access.admin, passwords, null, { clock: new RealClock(), log: quiet }, options);
  const outcome = await new Promise((resolve) => real.login("nobody", utf8("x"), HERE, resolve));
  expect(outcome).toEqual({ kind: "wrong" });
  const own = await realPasswords.hash(utf8("a password"));
  const parameters = (hash: string): string[] => hash.split("$").slice(1, 4);
  expect(parameters(seen[0] ?? "")).toEqual(parameters(own));
  expect((seen[0] ?? "").length).toBe(own.length);
  expect(await realPasswords.verify(utf8("a password"), own)).toBe(true);
});

const kindsOf = (outcomes: readonly LoginOutcome[]): Readonly<Record<string, number>> => {
  const counts: Record<string, number> = {};
  for (const { kind } of outcomes) counts[kind] = (counts[kind] ?? 0) + 1;
  return counts;
};

test("of a thousand guesses at a name ten are looked at, and other names at that address log in", async () => {
  const clock = new HeldClock();
  const fake = started(clock);
  const outcomes: LoginOutcome[] = [];
  for (let i = 0; i < 1000; i++) outcomes.push(await login(fake, "ann", `guess-${i}`));
  expect(kindsOf(outcomes)).toEqual({ wrong: 10, wait: 990 });
  expect(fake.passwords.checkCount).toBe(10);
  expect((await login(fake, "root", "root-secret")).kind).toBe("in");
  expect(await login(fake, "ann", "ann-secret")).toEqual({ kind: "wait", waitMs: 30_000 });
  expect((await login(fake, "ann", "ann-secret", ELSEWHERE)).kind).toBe("in");
  clock.sinceMs += 30_000;
  expect((await login(fake, "ann", "ann-secret")).kind).toBe("in");
});

test("beyond the budget a repeated guess waits too, and does not show that it was tried before", async () => {
  const fake = started();
  for (let i = 0; i < 10; i++) await login(fake, "ann", `guess-${i}`);
  expect((await login(fake, "ann", "guess-0")).kind).toBe("wait");
});

test("guesses that come at once are not looked at beyond the budget either", async () => {
  const fake = started();
  const outcomes = await Promise.all(Array.from({ length: 200 }, (_, at) => login(fake, "ann", `guess-${at}`)));
  // Those that run at the same time are all looked at.
  expect(kindsOf(outcomes)["wrong"]).toBeLessThanOrEqual(11);
});

test("a program with an old password locks nobody out, however often it comes, and costs one check", async () => {
  const fake = started();
  const outcomes: LoginOutcome[] = [];
  for (let i = 0; i < 1000; i++) outcomes.push(await login(fake, "ann", "the-old-password"));
  expect(kindsOf(outcomes)).toEqual({ wrong: 1000 });
  expect(fake.passwords.checkCount).toBe(1);
  expect((await login(fake, "ann", "ann-secret")).kind).toBe("in");
  expect((await login(fake, "root", "root-secret")).kind).toBe("in");
  // A hundred machines with it do not either.
  for (let i = 0; i < 100; i++) await login(fake, "ann", "the-old-password", `10.2.0.${i}:1`);
  expect((await login(fake, "ann", "ann-secret", "10.3.0.1:1")).kind).toBe("in");
});

test("a password that becomes right is right at once", async () => {
  const fake = started();
  expect((await login(fake, "bob", "bob-secret")).kind).toBe("wrong");
  fake.enter("bob", ["reader"]);
  expect((await login(fake, "bob", "bob-secret")).kind).toBe("in");
});

test("logins under way do not count: a pool of connections and many users of one address come in at once", async () => {
  const fake = started();
  const pool = await Promise.all(Array.from({ length: 500 }, () => login(fake, "ann", "ann-secret")));
  expect(kindsOf(pool)).toEqual({ in: 500 });
  expect(fake.passwords.checkCount).toBe(1);
  const names = Array.from({ length: 200 }, (_, at) => `user${at}`);
  for (const name of names) fake.enter(name, ["reader"]);
  expect(kindsOf(await Promise.all(names.map((name) => login(fake, name, `${name}-secret`))))).toEqual({ in: 200 });
});

test("one address that tries many names is slow, and users who have logged in from there are not held up", async () => {
  const clock = new HeldClock();
  const fake = started(clock);
  await login(fake, "ann", "ann-secret");
  const outcomes: LoginOutcome[] = [];
  for (let i = 0; i < 1000; i++) outcomes.push(await login(fake, `name${i}`, "password"));
  expect(kindsOf(outcomes)).toEqual({ wrong: 30, wait: 970 });
  expect((await login(fake, "ann", "ann-secret")).kind).toBe("in");
  expect(await login(fake, "root", "root-secret")).toEqual({ kind: "wait", waitMs: 5_000 });
  // Whoever may manage users lets somebody in: each change of a user does.
  fake.enter("root", ["admin", "cluster"]);
  expect((await login(fake, "root", "root-secret")).kind).toBe("in");
  clock.sinceMs += 5_000;
  expect((await login(fake, "name", "password")).kind).toBe("wrong");
  expect((await login(fake, "name", "another")).kind).toBe("wait");
});

test("many addresses that guess at one name are slow, and the user comes in from where they have been", async () => {
  const fake = started();
  await login(fake, "ann", "ann-secret", ELSEWHERE);
  const outcomes: LoginOutcome[] = [];
  for (let i = 0; i < 1000; i++) {
    outcomes.push(await login(fake, "ann", `guess-${i}`, `10.${i % 250}.${Math.floor(i / 250)}.9:1`));
  }
  expect(kindsOf(outcomes)).toEqual({ wrong: 20, wait: 980 });
  expect((await login(fake, "ann", "ann-secret", ELSEWHERE)).kind).toBe("in");
  expect((await login(fake, "ann", "ann-secret")).kind).toBe("wait");
  fake.enter("ann", ["reader"]);
  expect((await login(fake, "ann", "ann-secret")).kind).toBe("in");
});

test("the addresses of one IPv6 network count as one", async () => {
  const fake = started();
  const outcomes: LoginOutcome[] = [];
  for (let i = 0; i < 50; i++) outcomes.push(await login(fake, "ann", `guess-${i}`, `2001:db8::${i}:1:5000`));
  expect(kindsOf(outcomes)).toEqual({ wrong: 10, wait: 40 });
  expect((await login(fake, "ann", "ann-secret", "2001:db8:0:1::1:5000")).kind).toBe("in");
});

test("a budget refills with time, and the table does not grow without end", () => {
  const budget = new AttemptBudget(3, 10);
  const waits: number[] = [];
  for (let i = 0; i < 4; i++) {
    budget.spend("a", 0);
    waits.push(budget.waitMs("a", 0));
  }
  expect(waits).toEqual([0, 0, 10, 20]);
  expect([budget.waitMs("a", 15), budget.waitMs("a", 20), budget.waitMs("b", 0)]).toEqual([5, 0, 0]);
  for (let i = 0; i < 5_000; i++) budget.spend(`b${i}`, 0);
  expect(budget.waitMs("a", 0)).toBe(0);
});

test("the password before opens as well until it is dropped, and costs who guesses no less time", async () => {
  const fake = started();
  const { admin, content } = fake.access;
  const change = (changes: Partial<UserRecord>): void => {
    const { formerHash: _, ...ann } = content.users.get("ann")!;
    runCatching(admin.change("users", "ann", ann.revision, { ...ann, ...changes }));
  };
  change({ hash: "hash:new-secret", formerHash: "hash:ann-secret" });
  expect([(await login(fake, "ann", "new-secret")).kind, (await login(fake, "ann", "ann-secret")).kind]).toEqual([
    "in",
    "in",
  ]);
  const checksOf = async (name: string): Promise<number> => {
    const before = fake.passwords.checkCount;
    await login(fake, name, "wrong");
    return fake.passwords.checkCount - before;
  };
  expect([await checksOf("ann"), await checksOf("root"), await checksOf("nobody")]).toEqual([2, 2, 2]);
  change({ hash: "hash:new-secret" });
  expect((await login(fake, "ann", "ann-secret")).kind).toBe("wrong");
  expect(await checksOf("none")).toBe(1);
});

test("no more passwords are checked at once than allowed, and addresses take turns", async () => {
  const order: string[] = [];
  const queue = new PasswordQueue(1);
  const check = (host: string) => async (): Promise<void> => {
    await Promise.resolve();
    order.push(host);
  };
  const taken = Array.from({ length: 300 }, () => queue.add("flood", check("flood")));
  expect(taken.filter((isTaken) => isTaken).length).toBe(257);
  expect(queue.add("other", check("other"))).toBe(true);
  while (order.length < 10) await new Promise<void>((resolve) => setImmediate(resolve));
  expect(order.indexOf("other")).toBeLessThanOrEqual(2);

  const fake = started();
  await Promise.all(Array.from({ length: 30 }, (_, at) => login(fake, "ann", "ann-secret", `10.1.0.${at}:1`)));
  expect(fake.passwords.runningMost).toBe(2);
});

const SECRET = new Uint8Array(32).fill(7);
const NOW = 1_700_000_000_000;

async function withKey(fake: FakeAccess): Promise<void> {
  const key = { secret: SECRET, createdMs: 1, retiredMs: 0, revision: 0 };
  runCatching(fake.access.admin.change("tokenKeys", "k1", 0, key));
}

function claimsFor(fake: FakeAccess, changes: Partial<TokenClaims> = {}): TokenClaims {
  const userId = fake.access.content.users.get("ann")?.id ?? 0;
  return { id: "t1", keyId: "k1", user: "ann", userId, limits: [], expiresMs: NOW + 60_000, revision: 0, ...changes };
}

test("a token stands for its user until it ends, is called back, or its key or user goes", async () => {
  const clock = new HeldClock();
  const fake = started(clock);
  await withKey(fake);
  const token = await signToken("k1", SECRET, claimsFor(fake), NOW);
  const outcome = await login(fake, "token", token);
  if (outcome.kind !== "in") throw new Error("the token was refused");
  const { identity } = outcome;
  expect(identity).toMatchObject({ user: "ann", token: { id: "t1" } });
  expect((await login(fake, "TOKEN", token, ELSEWHERE)).kind).toBe("in");
  expect(fake.access.principalOf(identity)).not.toBeNull();

  clock.nowMs += 66_000;
  expect(fake.access.principalOf(identity)).toBeNull();
  expect(fake.access.isExpired(identity)).toBe(true);
  expect((await login(fake, "token", token)).kind).toBe("wrong");
  clock.nowMs = NOW;
  runCatching(fake.access.admin.change("revocations", "t1", 0, { expiresMs: NOW + 60_000, revision: 0 }));
  expect(fake.access.principalOf(identity)).toBeNull();
  expect((await login(fake, "token", token)).kind).toBe("wrong");
});

test("a user of the same name who came later is another: the token is not theirs", async () => {
  const fake = started(new HeldClock());
  await withKey(fake);
  const token = await signToken("k1", SECRET, claimsFor(fake), NOW);
  fake.remove("ann");
  fake.enter("ann", ["admin", "cluster"]);
  expect((await login(fake, "token", token)).kind).toBe("wrong");
});

test("what is not signed by us, is signed otherwise, or lacks a claim is no token", async () => {
  const fake = started(new HeldClock());
  await withKey(fake);
  const { content } = fake.access;
  const good = await signToken("k1", SECRET, claimsFor(fake), NOW);
  expect(await readToken(content, good, NOW)).toMatchObject({ user: "ann" });
  const [header = "", payload = "", signature = ""] = good.split(".");
  const encode = (value: unknown): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const claims = JSON.parse(Buffer.from(payload, "base64url").toString()) as Record<string, unknown>;
  const bad = [
    `${header}.${encode({ ...claims, sub: "root" })}.${signature}`,
    `${encode({ alg: "none", kid: "k1" })}.${payload}.`,
    `${encode({ alg: "HS512", kid: "k1" })}.${payload}.${signature}`,
    `${header}.${payload}.${signature.slice(0, -4)}AAAA`,
    `${header}.${payload}`,
    "",
    "a.b.c",
    await signToken("k2", SECRET, claimsFor(fake), NOW),
    await signToken("k1", new Uint8Array(32).fill(8), claimsFor(fake), NOW),
    await signToken("k1", SECRET, claimsFor(fake, { expiresMs: NOW - 6_000 }), NOW - 10_000),
    await signToken("k1", SECRET, claimsFor(fake), NOW + 10_000),
  ];
  for (const token of bad) expect([token, await readToken(content, token, NOW)]).toEqual([token, null]);
});

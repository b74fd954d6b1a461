/**
 * The rows of the table of costs. Each load says what one request of a client is, and checks the replies and the data
 * that it leaves, so that a cell cannot become cheap by failing.
 */
import type { Database, Transaction } from "../../src/client/database.ts";
import { SET_UPS, type SetUp } from "../server/resp/set-ups.ts";

export const BUCKET = "b";

/** A command and its reply. An error is given by its first word. */
export type Exchange = readonly [command: string, reply: string];

/** In a reply, it stands for the value of a shared counter. The requests must get each of 1, 2, 3 and so on once. */
export const COUNT = "#";

export interface Turn {
  readonly client: number;
  /** The number of requests that this client has made before. */
  readonly round: number;
  /** A number from 0 that no other request has. */
  readonly serial: number;
  /** A key that no other request uses. */
  readonly key: string;
  /** True for one request while the load is running. In a lasting load it follows the first third. */
  readonly isSingledOut: boolean;
}

interface Common {
  /** It runs once before the measurement. */
  readonly before?: readonly Exchange[];
  /** It runs after the measurement, and gets all requests that were made. */
  readonly after: (turns: readonly Turn[]) => readonly Exchange[];
  /** It gets a unique index on the numbers in this field, in every set-up. */
  readonly unique?: string;
  /** Further buckets with the settings of the set-up. */
  readonly buckets?: readonly string[];
  /** All clients write one key, or a few. */
  readonly sharesKey?: true;
  /** Its requests take long to simulate, so each client makes fewer. */
  readonly isHeavy?: true;
  /** The requests of each client, if a steady state needs more than usual. */
  readonly rounds?: number;
  /** The requests of each client in a crowd, if the usual number is too small. */
  readonly crowdRounds?: number;
  /** The set-ups in which it does not run. */
  readonly skips?: { readonly reason: string; readonly has: (setUp: SetUp) => boolean };
}

export interface RespLoad extends Common {
  /** The commands are sent as one pipeline. */
  readonly pipeline: (turn: Turn) => readonly Exchange[];
  /** A second connection of the client sends this command first. */
  readonly blocked?: Exchange;
}

export interface TypedLoad extends Common {
  /** A write that is sent before each call, on the same connection. The request does not wait for it. */
  readonly beside?: (db: Database, turn: Turn) => Promise<unknown>;
  /** It returns the value of the shared counter, if there is one. Each attempt of a function calls `attempted`. */
  readonly call: (db: Database, turn: Turn, attempted: () => void) => Promise<number | undefined>;
}

export type Load = RespLoad | TypedLoad;

const script = (name: string, key: string, ...args: unknown[]): string =>
  [`EVAL return(redis.call('${name}',KEYS[1],unpack(ARGV))) 1 ${key}`, ...args].join(" ");

/** The commands in MULTI and EXEC. */
export const multi = (...exchanges: Exchange[]): Exchange[] => [
  ["MULTI", "OK"],
  ...exchanges.map(([command]): Exchange => [command, "QUEUED"]),
  ["EXEC", exchanges.map(([, reply]) => reply).join(" ")],
];

const hasOwnKeys = (turns: readonly Turn[], count = turns.length): Exchange[] => [
  [`EXISTS ${turns.map(({ key }) => key).join(" ")}`, `${count}`],
];
const hasCounted = (turns: readonly Turn[]): Exchange[] => [["GET counter", `${turns.length}`]];
const hasBoth = (turns: readonly Turn[]): Exchange[] => [...hasOwnKeys(turns), ...hasCounted(turns)];

/** The large values are JSON strings, so that a schema accepts them. */
const letters = (byteCount: number): string => `"${"a".repeat(byteCount - 2)}"`;
/** Each request has changed one letter from a to c, which sets one bit. */
const hasLetters = (turns: readonly Turn[]): Exchange[] => [
  [`GETRANGE large 1 ${turns.length + 1}`, `${"c".repeat(turns.length)}a`],
];

const hasFeatures = (setUp: SetUp): boolean =>
  setUp !== SET_UPS.plain && setUp !== SET_UPS["four shards"] && !setUp.cores;
const isNotPlain = (setUp: SetUp): boolean => setUp !== SET_UPS.plain;
const SCHEMAS = { reason: "A bucket with a schema refuses collections.", has: ({ schema }) => schema !== undefined };
const DOCUMENT: Exchange[] = [['SET doc {"n":0}', "OK"]];
const hasField = (): Exchange[] => [["GET doc", '{"n":1}']];
const QUEUES: Exchange[] = [["BUCKET CREATE queues QUEUES on", "OK"]];
/** A job is three keys. */
const hasJobs = (count: number): Exchange[] => [
  ["USE queues", "OK"],
  ["DBSIZE", `${3 * count}`],
];
const ACCOUNTS = 10;
/** Every shard gets some of these keys. */
const FILLING = Array.from({ length: 40 }, (_, i) => `old${i} 1`).join(" ");

function expectEqual(found: unknown, expected: unknown): undefined {
  if (found !== expected) throw new Error(`a call returned ${found} instead of ${expected}`);
}

/** Each request sends a write to another bucket without waiting for it, and then reads three documents. */
function besideWriter(read: (bucket: ReturnType<Database["bucket"]>) => Promise<number>): TypedLoad {
  return {
    skips: {
      reason: "These set-ups differ from a plain one in their writes, which it does not wait for.",
      has: hasFeatures,
    },
    buckets: ["log"],
    before: [
      ["FT.CREATE by ON JSON SCHEMA $.n AS n NUMERIC", "OK"],
      ['MSET doc1 {"n":1} doc2 {"n":1} doc3 {"n":1}', "OK"],
    ],
    beside: (db, { key }) => db.bucket("log").put(key, 1),
    call: async (db) => expectEqual(await read(db.bucket(BUCKET)), 3),
    after: (turns) => [["USE log", "OK"], ...hasOwnKeys(turns)],
  };
}

export const LOADS: Record<string, Load> = {
  set: { pipeline: ({ key }) => [[`SET ${key} 1`, "OK"]], after: hasOwnKeys },
  incr: { sharesKey: true, pipeline: () => [["INCR counter", COUNT]], after: hasCounted },
  "json field": { sharesKey: true, before: DOCUMENT, pipeline: () => [["JSON.SET doc $.n 1", "OK"]], after: hasField },
  script: { pipeline: ({ key }) => [[script("set", key, 1), "OK"]], after: hasOwnKeys },
  "shared counter": { sharesKey: true, pipeline: () => [[script("incr", "counter"), COUNT]], after: hasCounted },
  "shared large value": {
    sharesKey: true,
    isHeavy: true,
    before: [[`SET large ${letters(20_000)}`, "OK"]],
    pipeline: ({ serial }) => [[script("setrange", "large", 1 + serial, "c"), "20000"]],
    after: hasLetters,
  },
  bitmap: {
    sharesKey: true,
    isHeavy: true,
    before: [[`SET large ${letters(100_000)}`, "OK"]],
    pipeline: ({ serial }) => [[script("setbit", "large", 8 * (1 + serial) + 6, 1), "0"]],
    after: hasLetters,
  },
  "own key and counter": {
    sharesKey: true,
    pipeline: ({ key }) => [
      [`EVAL redis.call('set',KEYS[1],1)return(redis.call('incr',KEYS[2])) 2 ${key} counter`, COUNT],
    ],
    after: hasBoth,
  },
  "counter and own key": {
    sharesKey: true,
    pipeline: ({ key }) => [
      [`EVAL redis.call('set',KEYS[2],1)return(redis.call('incr',KEYS[1])) 2 counter ${key}`, COUNT],
    ],
    after: hasBoth,
  },
  "counter in ARGV": {
    sharesKey: true,
    pipeline: ({ key }) => [
      [`EVAL redis.call('set',KEYS[1],1)return(redis.call('incr',ARGV[1])) 1 ${key} counter`, COUNT],
    ],
    after: hasBoth,
  },
  transfers: {
    sharesKey: true,
    isHeavy: true,
    pipeline: (turn) => [
      [`EVAL redis.call('decr',KEYS[1])redis.call('incr',KEYS[2])return(1) 2 ${accountsOf(turn).join(" ")}`, "1"],
    ],
    after: hasBalances,
  },
  refused: {
    before: [
      [`MSET ${FILLING}`, "OK"],
      [`BUCKET QUOTA ${BUCKET} KEYS 1`, "OK"],
    ],
    pipeline: ({ key }) => [[script("set", key, 1), "QUOTA"]],
    after: (turns) => hasOwnKeys(turns, 0),
  },
  multi: {
    pipeline: ({ key, client, round }) => multi([`SET ${key} 1`, "OK"], [`INCR n${client}`, `${round + 1}`]),
    after: hasOwnKeys,
  },
  "multi and counter": {
    sharesKey: true,
    pipeline: ({ key }) => multi([`SET ${key} 1`, "OK"], ["INCR counter", COUNT]),
    after: hasBoth,
  },
  "multi with script": {
    sharesKey: true,
    pipeline: ({ key }) => multi([script("incr", "counter"), COUNT], [`SET ${key} 1`, "OK"]),
    after: hasBoth,
  },
  pipeline: {
    sharesKey: true,
    pipeline: ({ key, client, round }) => [
      [script("incr", `rate${client}`), `${round + 1}`],
      [`GET k${client}`, "nil"],
      [`SET ${key} 1`, "OK"],
      ["INCR counter", COUNT],
    ],
    after: hasBoth,
  },
  collections: {
    sharesKey: true,
    skips: SCHEMAS,
    pipeline: ({ key, client, round, serial }) => [
      [`HSET user${client} f${round} 1`, "1"],
      [`SADD seen ${key}`, "1"],
      [`ZADD ranks ${serial} ${key}`, "1"],
      [`RPUSH events ${key}`, COUNT],
    ],
    after: ({ length }) => ["SCARD seen", "ZCARD ranks", "LLEN events"].map((command) => [command, `${length}`]),
  },
  "collections in a script": {
    sharesKey: true,
    skips: SCHEMAS,
    pipeline: ({ key }) => [
      [`EVAL redis.call('hset',KEYS[2],'f',1)return(redis.call('rpush',KEYS[1],KEYS[2])) 2 jobs ${key}`, COUNT],
    ],
    after: (turns) => [...hasOwnKeys(turns), ["LLEN jobs", `${turns.length}`]],
  },
  "blocked pop": {
    sharesKey: true,
    skips: SCHEMAS,
    blocked: ["BZPOPMIN jobs 0", `jobs ${COUNT} 0`],
    pipeline: ({ serial }) => [[`ZADD jobs 0 ${serial + 1}`, "1"]],
    after: () => [["EXISTS jobs", "0"]],
  },
  "typed increment": { sharesKey: true, call: (db) => db.bucket(BUCKET).increment("counter"), after: hasCounted },
  "typed setPath": {
    sharesKey: true,
    before: DOCUMENT,
    call: async (db) => expectEqual(await db.bucket(BUCKET).setPath("doc", "n", 1), true),
    after: hasField,
  },
  "typed batch and counter": {
    sharesKey: true,
    isHeavy: true,
    async call(db, { key }) {
      const [, counted] = await db.bucket(BUCKET).batch().put(key, 1).increment("counter").commit({ atomic: true });
      return counted.value;
    },
    after: hasBoth,
  },
  "update of an own key": {
    async call(db, { client, round }, attempted) {
      return expectEqual(await updateCounter(db, `n${client}`, attempted), round + 1);
    },
    after: hasOwnCounters,
  },
  "update of one key": {
    sharesKey: true,
    isHeavy: true,
    call: (db, _, attempted) => updateCounter(db, "counter", attempted),
    after: hasCounted,
  },
  "transaction on own keys": {
    async call(db, { key, client, round }, attempted) {
      return expectEqual(await transact(db, `n${client}`, key, attempted), round + 1);
    },
    after: (turns) => [...hasOwnKeys(turns), ...hasOwnCounters(turns)],
  },
  "transaction on one key": {
    sharesKey: true,
    isHeavy: true,
    call: (db, { key }, attempted) => transact(db, "counter", key, attempted),
    after: hasBoth,
  },
  sale: {
    sharesKey: true,
    isHeavy: true,
    // The first transactions meet the conflict that makes the key hot.
    rounds: 16,
    skips: { reason: "It measures the attempts of a long run, on which features have no effect.", has: isNotPlain },
    call: (db, { key }, attempted) => transact(db, "counter", key, attempted),
    after: hasBoth,
  },
  "typed transfer": {
    isHeavy: true,
    skips: { reason: "It measures its requests, on which features have no effect.", has: isNotPlain },
    call: (db, { client }, attempted) =>
      db.transaction(async (tx) => {
        attempted();
        const accounts = tx.bucket<number>(BUCKET);
        const payer = (await accounts.get(`payer${client}`)) ?? 0;
        const payee = (await accounts.get(`n${client}`)) ?? 0;
        await accounts.put(`payer${client}`, payer - 1);
        await accounts.put(`n${client}`, payee + 1);
        return undefined;
      }),
    after: hasOwnCounters,
  },
  "unchanged key after a conflict": {
    sharesKey: true,
    before: [["SET tag 1", "OK"]],
    call: (db, { key, isSingledOut }, attempted) =>
      db.transaction(async (tx) => {
        attempted();
        const bucket = tx.bucket<number>(BUCKET);
        await bucket.put("tag", 2, { ifAbsent: true }).catch(({ code }) => expectEqual(code, "CONFLICT"));
        await bucket.get(key);
        if (isSingledOut && tx.attempt === 1) await tx.outside(() => db.bucket(BUCKET).put(key, 0));
        await bucket.put(key, 1);
        return undefined;
      }),
    after: (turns) => [...hasOwnKeys(turns), ["GET tag", "1"]],
  },
  "page beside a writer": besideWriter(async (bucket) => (await bucket.find({ where: { n: 1 } })).entries.length),
  "scan beside a writer": besideWriter(
    async (bucket) => (await Array.fromAsync(bucket.scan({ prefix: "doc" }))).length,
  ),
  "count beside a writer": besideWriter((bucket) => bucket.find({ where: { n: 1 } }).count()),
  "job added and run": {
    isHeavy: true,
    skips: {
      reason: "These set-ups differ from a plain one in a bucket that it does not use.",
      has: hasFeatures,
    },
    before: QUEUES,
    call: (db, { key }, attempted) => addAndRun(db, key, attempted),
    after: () => hasJobs(0),
  },
  "sign-up": {
    isHeavy: true,
    // A single round mostly measures at which of its requests the node begins to share its turns among the buckets.
    crowdRounds: 3,
    unique: "phone",
    before: QUEUES,
    call: (db, { key, serial }, attempted) =>
      db.transaction(async (tx) => {
        attempted();
        await tx.bucket(BUCKET).put(key, { phone: serial });
        await tx.queue("jobs").add(key);
        return undefined;
      }),
    after: (turns) => [...hasOwnKeys(turns), ...hasJobs(turns.length)],
  },
  "sign-up with a guard key": checkedSignUp(async (tx, db, phone) => {
    const guards = tx.bucket<number>("guards");
    await guards.put(`${phone}`, ((await guards.get(`${phone}`)) ?? 0) + 1);
    return tx.outside(() => db.bucket(BUCKET).find({ where: { phone } }).count());
  }),
  "sign-up with a query": checkedSignUp((tx, _, phone) => tx.bucket(BUCKET).find({ where: { phone } }).count()),
  order: {
    isHeavy: true,
    // A single round mostly measures the permits, for which a connection asks once in each further bucket.
    crowdRounds: 2,
    buckets: ["orders"],
    before: QUEUES,
    call: (db, { key, client }, attempted) =>
      db.transaction(async (tx) => {
        attempted();
        const sold = tx.bucket<number>(BUCKET);
        await sold.put(`n${client}`, ((await sold.get(`n${client}`)) ?? 0) + 1);
        await tx.bucket("orders").put(key, { product: client });
        await tx.queue("jobs").add(key);
        return undefined;
      }),
    after: (turns) => [...hasOwnCounters(turns), ["USE orders", "OK"], ...hasOwnKeys(turns), ...hasJobs(turns.length)],
  },
};

/** Adds a job, and starts a worker that runs one job of any client. */
async function addAndRun(db: Database, value: string, attempted: () => void): Promise<undefined> {
  const queue = db.queue("jobs");
  const { promise, resolve } = Promise.withResolvers<void>();
  await queue.add(value);
  const worker = queue.work(() => {
    attempted();
    resolve(worker.close());
  });
  await promise;
}

/** The payer and the payee. Any 90 requests in a row have each pair once. */
function accountsOf({ serial }: Turn): string[] {
  const payee = serial + 1 + (serial % (ACCOUNTS - 1));
  return [serial, payee].map((number) => `account${number % ACCOUNTS}`);
}

function hasBalances(turns: readonly Turn[]): Exchange[] {
  const balances = new Map<string, number>();
  for (const [payer, payee] of turns.map(accountsOf)) {
    balances.set(payer, (balances.get(payer) ?? 0) - 1);
    balances.set(payee, (balances.get(payee) ?? 0) + 1);
  }
  return Array.from(balances, ([account, balance]) => [`GET ${account}`, `${balance}`]);
}

function hasOwnCounters(turns: readonly Turn[]): Exchange[] {
  return [["GET n0", `${turns.filter(({ client }) => client === 0).length}`]];
}

function updateCounter(db: Database, counter: string, attempted: () => void): Promise<number> {
  return db.bucket<number>(BUCKET).update(counter, (value = 0) => {
    attempted();
    return value + 1;
  });
}

/** Increments a counter, and writes a new key with it. */
function transact(db: Database, counter: string, key: string, attempted: () => void): Promise<number> {
  return db.transaction(async (tx) => {
    attempted();
    const bucket = tx.bucket<number>(BUCKET);
    const value = ((await bucket.get(counter)) ?? 0) + 1;
    await Promise.all([bucket.put(counter, value), bucket.put(key, 1)]);
    return value;
  });
}

/** A sign-up that first counts the members with its phone number. */
function checkedSignUp(count: (tx: Transaction, db: Database, phone: number) => Promise<number>): TypedLoad {
  return {
    isHeavy: true,
    skips: {
      reason: "The other set-ups add to it what they add to a sign-up.",
      has: hasFeatures,
    },
    unique: "phone",
    buckets: ["guards"],
    before: QUEUES,
    call: (db, { key, serial: phone }, attempted) =>
      db.transaction(async (tx) => {
        attempted();
        if ((await count(tx, db, phone)) > 0) return undefined;
        await tx.bucket(BUCKET).put(key, { phone });
        await tx.queue("jobs").add(key);
        return undefined;
      }),
    after: (turns) => [...hasOwnKeys(turns), ...hasJobs(turns.length)],
  };
}

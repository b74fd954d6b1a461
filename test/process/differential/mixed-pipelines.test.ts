/** Pipelines that mix scripts, transactions, messages and plain commands get the replies and messages of Redis. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "bun:test";
import { connect as connectClient, type Database, text } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { serve } from "../../cli/import/served-database.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { LONG_CONNECT_TIMEOUTS, LONG_OPEN_TIMEOUTS } from "../../long-timeouts.ts";
import { SCALE, scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { CALL, times } from "../../server/resp/counted-node.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";
import { REDIS_SERVER, startRedis } from "./redis-process.ts";

const PIPELINES = scaled(200);
/** Enough keys to reach every shard. */
const ENDS = times(32, (i) => [`end${i}`]);
/** A small letter stands for a key of its type, x for any key, # for a number and @ for a value. */
// biome-ignore format: a list
const COMMANDS = [
  "SET s @", "SET s # NX", "SET s # GET", "SET x # PXAT 9000000000000", "GET x", "GET s", "INCR s", "APPEND s #",
  "GETDEL s", "STRLEN s", "GETRANGE s 0 #", "MGET s x s", "MSET s # s @", "MSETNX s # s #", "DEL x x", "EXISTS x x",
  "TYPE x", "RENAME s x", "RENAME l l", "COPY h h REPLACE", "PEXPIREAT x 9000000000001", "PERSIST x", "PEXPIRETIME x",
  "HSET h # @", "HINCRBY h # 1", "HMGET h # #", "HDEL h #", "HLEN x", "RPUSH l @ @", "LPOP l", "LRANGE l 0 -1",
  "LMOVE l l LEFT RIGHT", "SADD e # #", "SREM e #", "SINTERCARD 2 e e", "SUNIONSTORE e e e", "SMOVE e e #",
  "ZADD z # #", "ZPOPMIN z", "ZUNION 2 z z", "ZRANGE z 0 -1",
];
/** These leave the queue of the leader, or end the joining. */
const RARE = [`EVAL ${CALL} 0 PUBLISH news #`, "EVAL return(#redis.call('keys','*')) 0", "DBSIZE", "COPY s s DB 1"];
const LIGHT = ["PUBLISH news #", "PUBLISH news @", "SELECT 0", "PING", "GET"];

function pipelineOf(random: Random): string[] {
  const keyCount = random.pick([1, 3, 12]);
  const word = (letter: string): string => {
    if (letter === "#") return String(random.below(9));
    if (letter === "@") return `v${random.below(99)}`.repeat(random.pick([1, 1, 300]));
    return (letter === "x" ? random.pick([..."shlez"]) : letter) + random.below(keyCount);
  };
  const filled = (templates: string[]): string => random.pick(templates).replace(/(?<= )[shlezx#@](?= |$)/g, word);
  const scriptShare = random.pick([0, 0.05, 0.4]);
  const rareShare = random.chance(0.1) ? 0.05 : 0;
  const one = (mayBeScript: boolean): string => {
    const command = filled(COMMANDS);
    if (random.chance(rareShare)) return filled(RARE);
    if (random.chance(0.15)) return filled(LIGHT);
    if (!mayBeScript || !random.chance(scriptShare)) return command;
    const declared = random.chance(0.5) ? "0" : `1 ${command.split(" ")[1]}`;
    return `EVAL ${CALL.replace("call", "pcall")} ${declared} ${command}`;
  };
  const multi = (): string[] => ["MULTI", ...times(random.below(4), () => [one(rareShare > 0)]), "EXEC"];
  return times(random.between(2, 200), () => (random.chance(0.1) ? multi() : [one(true)]));
}

/** Returns a function that sends a pipeline in two parts, and returns its replies and then its messages. */
async function connect(port: number, bucket: number): Promise<(commands: string[], cut: number) => Promise<string[]>> {
  const [client, subscriber] = [new RespPeer(port), new RespPeer(port)];
  onTestFinished(() => void [client, subscriber].map(({ socket }) => socket.destroy()));
  expect(await client.ask(`SELECT ${bucket}`)).toBe("OK");
  await subscriber.ask("SUBSCRIBE news");
  return async (commands, cut) => {
    client.send(...commands.slice(0, cut));
    const first = await client.next();
    client.send(...commands.slice(cut), "PUBLISH news end");
    const lines = [first, ...(await client.take(commands.length))].map((reply, i) => `${commands[i]}: ${reply}`);
    while (lines.at(-1) !== "message news end") lines.push(await subscriber.next());
    return lines;
  };
}

/**
 * The command of each set-up, its shards, and the number of its bucket. Set-ups share a cluster, so each has buckets of
 * its own: that one, and the next one for COPY.
 */
const SET_UPS: [string, string, number, number][] = [
  ["a plain bucket", "PING", 1, 0],
  ["changes", "BUCKET ALTER 2 CHANGES 1h", 1, 2],
  ["a history", "BUCKET ALTER 6 HISTORY 1h", 1, 6],
  ["notifications", "CONFIG SET notify-keyspace-events Egx", 1, 8],
  ["a byte quota", "BUCKET QUOTA 10 QUOTA 1GiB", 1, 10],
  ["four shards", "PING", 4, 0],
  ["four shards with changes", "BUCKET ALTER 2 CHANGES 1h", 4, 2],
];
const PLACES: [string, number, number][] = [
  ["a single node", 1, 0],
  ["a leader", 3, 0],
  ["a follower", 3, 1],
];
/** Below the full scale, only the plain bucket is tried in every place. The other set-ups take turns. */
const CASES = SET_UPS.flatMap(([setUp, command, shards, bucket], row) =>
  PLACES.filter((_, column) => SCALE === "full" || row === 0 || column === row % PLACES.length).map(
    ([place, nodes, distance]) => [place, setUp, { command, shards, bucket, nodes, distance }] as const,
  ),
);
const CASES_BY_CLUSTER = Map.groupBy(CASES, ([, , { nodes, shards }]) => `nodes: ${nodes}, shards: ${shards}`);

/** Returns a function that gives the changes of each key of a bucket, up to a last write of all `ENDS`. */
async function watchOf(db: Database, name: string): Promise<() => Promise<unknown>> {
  const bucket = db.bucket(name, { codec: text });
  const watch = bucket.watch({ prefix: "" }, { previous: true });
  await watch.ready;
  const changes = (async () => {
    const seen: [key: string, change: string][] = [];
    let endCount = 0;
    for await (const { key, type, value, previous } of watch) {
      if (!ENDS.includes(key)) seen.push([key, `${type} ${value} after ${previous}`]);
      else if (++endCount === ENDS.length) break;
    }
    return Object.groupBy(seen, ([key]) => key);
  })();
  return async () => {
    await Promise.all(ENDS.map((key) => bucket.put(key, "")));
    return await changes;
  };
}

/**
 * Sends each command, or each MULTI with its commands, when the one before is answered, and returns the changes. A
 * database in memory takes them, because a cluster would need a commit for each.
 */
async function changesOneByOne(commands: readonly string[], bucket: number): Promise<unknown> {
  await using server = await serve({ shards: 1, ...LONG_OPEN_TIMEOUTS });
  using peer = new RespPeer(Number(server.address.split(":")[1]));
  for (const step of [`BUCKET ALTER ${bucket} CHANGES 1h`, `SELECT ${bucket}`]) expect(await peer.ask(step)).toBe("OK");
  const changes = await watchOf(server.database, `${bucket}`);
  for (let first = 0; first < commands.length; ) {
    const end = 1 + (commands[first] === "MULTI" ? commands.indexOf("EXEC", first) : first);
    await peer.ask(...commands.slice(first, end));
    first = end;
  }
  return await changes();
}

describe.skipIf(REDIS_SERVER === null).each([...CASES_BY_CLUSTER])("%s", (_, cases) => {
  const { nodes, shards } = cases[0][2];
  let cluster: TestCluster;

  beforeAll(async () => {
    // A client that has left the shared queue soon returns.
    const flags = ["--script-stall-ms", "10", "--request-timeout-ms", `${LONG_OPEN_TIMEOUTS.requestTimeoutMs}`];
    cluster = await TestCluster.start({ nodes, shards, flags });
  });
  afterAll(() => cluster.stop());

  test.each(cases)(
    "random mixed pipelines through %s get the replies of redis-server: %s",
    async (_, setUp, { command, bucket, distance }) => {
      const redis = await startRedis();
      onTestFinished(() => redis.stop());
      const port = cluster.clientPorts[((await cluster.leader()) + distance) % nodes]!;
      using admin = new RespPeer(port);
      await using db = await connectClient({ nodes: cluster.targets.split(","), ...LONG_CONNECT_TIMEOUTS });
      // The space at the end of CONFIG SET gives it an empty value.
      const steps = ["FLUSHALL", "CONFIG SET notify-keyspace-events ", command];
      for (const step of steps) expect(await admin.ask(step), step).toMatch(/^(OK|PONG)$/);
      const changes = command.includes("CHANGES") ? await watchOf(db, `${bucket}`) : null;
      const sent: string[][] = [];
      const [ours, theirs] = [await connect(port, bucket), await connect(redis.port, bucket)];
      const count = setUp === SET_UPS[0][0] ? PIPELINES : Math.ceil(PIPELINES / 2);
      for (let seed = FIRST_SEED; seed < FIRST_SEED + count; seed++) {
        const random = new Random(seed);
        const commands = redirected(pipelineOf(random), bucket);
        const cut = random.between(1, commands.length);
        expect(await ours(commands, cut), `seed ${seed}`).toEqual(await theirs(commands, cut));
        sent.push(commands);
      }
      // The watch beside the pipelines must see the writes that the same commands make one by one.
      if (changes !== null) expect(await changes()).toEqual(await changesOneByOne(sent.flat(), bucket));
    },
    // Thousands of commands wait for three nodes, one after the other.
    600_000,
  );
});

test("indexes follow the scripts of a pipeline that rewrite a few keys of several shards", async () => {
  await using server = await serve({ shards: 4, ...LONG_OPEN_TIMEOUTS });
  const bucket = server.database.bucket("0");
  await server.ask(..."FT.CREATE hashes PREFIX 1 h SCHEMA n NUMERIC".split(" "));
  await server.ask(..."FT.CREATE documents ON JSON PREFIX 1 d SCHEMA $.n AS n NUMERIC".split(" "));
  await until(async () => (await bucket.indexes.list()).every(({ state }) => state === "ready"));
  await server.ask("BUCKET", "ALTER", "0", "HISTORY", "1h");
  // The long field puts each hash into pages.
  const commands = times(40, (i) => [
    ["HSET", `h${i % 4}`, "n", `${i}`, "long", "x".repeat(9000)],
    ["SET", `d${i % 4}`, `{"n":${i}}`],
  ]);
  await Promise.all(commands.map((words) => server.ask("EVAL", CALL, "0", ...words)));
  for (const name of ["hashes", "documents"])
    expect(await bucket.indexes.verify(name), name).toMatchObject({ ok: true, entries: 4 });
});

function redirected(commands: readonly string[], bucket: number): string[] {
  return commands.map((command) =>
    command.replace("SELECT 0", `SELECT ${bucket}`).replace(" DB 1", ` DB ${bucket + 1}`),
  );
}

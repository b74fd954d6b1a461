import { describe, expect, test } from "bun:test";
import type { SettingName } from "../../src/core/settings/setting-table.ts";
import {
  parseSetting,
  resolveSettings,
  type SettingSources,
  settingDocs,
  settingsForShards,
} from "../../src/node/config.ts";
import { planLocalShard } from "../../src/node/resource-plan.ts";
import { EnvelopeError } from "../../src/core/errors.ts";

const NOTHING: SettingSources = { flags: {}, environment: {}, file: null, cores: 8 };

function refusal(sources: Partial<SettingSources>): string {
  try {
    resolveSettings({ ...NOTHING, ...sources });
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    expect(cause.code).toBe("CONFIG");
    return cause.message;
  }
  throw new Error("these settings were accepted");
}

describe("settings", () => {
  test("a flag hides the environment, which hides the file, which hides the default", () => {
    const file = { path: "node.toml", text: "heartbeatMs = 20\nelectionMs = 1000\nlogLevel = 'warn'\n" };
    const environment = { ENVELOPEDB_HEARTBEAT_MS: "30", ENVELOPEDB_ELECTION_MS: "2000" };
    const settings = resolveSettings({ ...NOTHING, file, environment, flags: { heartbeatMs: "40" } });
    expect(settings.heartbeatMs).toBe(40);
    expect(settings.electionMs).toBe(2000);
    expect(settings.logLevel).toBe("warn");
    expect(settings.memtableArenas).toBe(3);
  });

  test("timeouts that are not set outlast an election", () => {
    const of = (flags: object) => resolveSettings({ ...NOTHING, flags });
    expect(of({ electionMs: "1000" })).toMatchObject({ requestTimeoutMs: 5_000, joinTimeoutMs: 60_000 });
    expect(of({ electionMs: "9000" })).toMatchObject({ requestTimeoutMs: 45_000, joinTimeoutMs: 90_000 });
    expect(of({ electionMs: "600000" })).toMatchObject({ requestTimeoutMs: 600_000, joinTimeoutMs: 3_600_000 });
    expect(of({ electionMs: "9000", requestTimeoutMs: "100" }).requestTimeoutMs).toBe(100);
  });

  test("the defaults are the documented ones", () => {
    const settings = resolveSettings(NOTHING);
    expect(settings).toMatchObject({
      id: "n1",
      client: "127.0.0.1:9001",
      peer: "127.0.0.1:9101",
      http: "127.0.0.1:9201",
      data: "./data",
      heartbeatMs: 150,
      electionMs: 300,
      memtableBytes: 64 * 1024 * 1024,
      segmentBytes: 32 * 1024 * 1024,
      logRetainBytes: 512 * 1024 * 1024,
      keyBytesMax: 64 * 1024,
      valueBytesMax: 16 * 1024 * 1024,
      frameIdleMs: 30_000,
      requestTimeoutMs: 5_000,
    });
    expect(settings.peers).toEqual([{ name: "n1", address: "127.0.0.1:9101" }]);
  });

  test("a single node has shards as far as its cores and memory go, and a cluster has one", () => {
    expect(resolveSettings({ ...NOTHING, cores: 1 })).toMatchObject({ shards: 1, workers: 1 });
    expect(resolveSettings({ ...NOTHING, cores: 2 })).toMatchObject({ shards: 1, workers: 1 });
    expect(resolveSettings({ ...NOTHING, cores: 64 })).toMatchObject({ shards: 4, workers: 4, compactors: 4 });
    const shardsWith = (flags) => resolveSettings({ ...NOTHING, cores: 64, flags }).shards;
    expect([{ memoryBytes: "1GiB" }, { workers: "0" }, { peers: "n1=a:1,n2=b:1" }].map(shardsWith)).toEqual([2, 1, 1]);
  });

  test("threads and memory follow the shards that a directory turns out to have", () => {
    const flags = { memoryBytes: "4GiB" };
    const usual = resolveSettings({ ...NOTHING, flags });
    const found = settingsForShards(usual, 7);
    expect(found).toEqual({
      ...resolveSettings({ ...NOTHING, flags: { ...flags, shards: "7" } }),
      areShardsSaid: false,
    });
    expect(found.workers).toBe(7);
    expect(found.memtableBytes).toBeLessThan(usual.memtableBytes);
    const small = resolveSettings({ ...NOTHING, flags: { memoryBytes: "512MiB" } });
    expect(settingsForShards(small, 16).memtableBytes).toBeGreaterThan(small.valueBytesMax);
  });

  test("what memory is planned for is divided, and what is set by itself stays", () => {
    const MIB = 1024 * 1024;
    const plan = (flags: Record<string, string>) => resolveSettings({ ...NOTHING, cores: 2, flags });
    expect(plan({ memoryBytes: "512MiB" })).toMatchObject({
      memtableBytes: Math.floor((64 * MIB) / 3),
      blockCacheBytes: 32 * MIB,
      logTailBytes: 8 * MIB,
    });
    expect(plan({ memoryBytes: "512MiB", tableIo: "direct" })).toMatchObject({ blockCacheBytes: 128 * MIB });
    expect(plan({ memoryBytes: "3GiB" })).toMatchObject({
      memtableBytes: 128 * MIB,
      blockCacheBytes: 192 * MIB,
      logTailBytes: 48 * MIB,
    });
    // A memtable is flushed when that much log would have to be replayed.
    expect(plan({ memoryBytes: "64GiB" })).toMatchObject({ memtableBytes: 256 * MIB, blockCacheBytes: 4096 * MIB });
    expect(plan({ memoryBytes: "64GiB", replayBytes: "1GiB" })).toMatchObject({ memtableBytes: 1024 * MIB });
    expect(plan({ memoryBytes: "512MiB", blockCacheBytes: "0" })).toMatchObject({ blockCacheBytes: 0 });
  });

  test("a small plan has fewer threads and shorter queues, and a large one keeps the defaults", () => {
    const MIB = 1024 * 1024;
    const plan = (flags: Record<string, string>) => resolveSettings({ ...NOTHING, cores: 64, flags });
    const sizes = (uncommitted: number, inflight: number, table: number) => ({
      uncommittedBytes: uncommitted * MIB,
      inflightBytes: inflight * MIB,
      tableBytes: table * MIB,
    });
    expect(plan({ memoryBytes: "256MiB" })).toMatchObject({ workers: 1, compactors: 0, ...sizes(8, 4, 8) });
    expect(plan({ memoryBytes: "1GiB", shards: "8" })).toMatchObject({ workers: 2, compactors: 1, ...sizes(4, 2, 4) });
    expect(plan({ memoryBytes: "64GiB" })).toMatchObject({ workers: 4, compactors: 4, ...sizes(64, 8, 16) });
    expect(plan({})).toMatchObject(sizes(64, 8, 16));
    const clientMib = ["128MiB", "512MiB", "8GiB"].map((memoryBytes) => plan({ memoryBytes }).clientMemoryBytes / MIB);
    expect(clientMib).toEqual([128, 256, 512]);
    const given = plan({ memoryBytes: "256MiB", compactors: "2", tableBytes: "64MiB" });
    expect(given).toMatchObject({ compactors: 2, tableBytes: 64 * MIB, stateBytes: 64 * MIB });
  });

  test("the local shard of quorum buckets stays within its shares of the planned memory", () => {
    const MIB = 1024 * 1024;
    const localOf = (flags: Record<string, string>) => {
      const settings = resolveSettings({ ...NOTHING, cores: 2, flags });
      return planLocalShard(settings.requested, settings, 18 * MIB);
    };
    expect(localOf({ memoryBytes: "3GiB" })).toMatchObject({ memtableBytes: 64 * MIB, blockCacheBytes: 48 * MIB });
    expect(localOf({ memoryBytes: "480MiB" })).toMatchObject({ memtableBytes: 18 * MIB, replayBytes: 10 * MIB });
    expect(localOf({ memoryBytes: "3GiB", memtableBytes: "200MiB" }).memtableBytes).toBe(200 * MIB);
    expect(localOf({})).toMatchObject({ memtableBytes: 64 * MIB, replayBytes: 256 * MIB });
  });

  test("a small plan keeps the longest value, or names the least memory", () => {
    for (const memoryBytes of ["128MiB", "256MiB"]) {
      const { memtableBytes, valueBytesMax } = resolveSettings({ ...NOTHING, flags: { memoryBytes } });
      expect([valueBytesMax, Math.floor(memtableBytes / 2 ** 20)]).toEqual([16 * 2 ** 20, 17]);
    }
    const message = refusal({ flags: { memoryBytes: "256MiB", shards: "4" } });
    const [, memoryBytes] = /^memoryBytes .* at least (\d+MiB) .*valueBytesMax/.exec(message);
    expect(resolveSettings({ ...NOTHING, flags: { memoryBytes, shards: "4" } }).shards).toBe(4);
  });

  test("the limit of a cgroup lowers the defaults, and refuses nothing", () => {
    const MIB = 2 ** 20;
    const within = (mib: number, flags = {}) => resolveSettings({ ...NOTHING, memoryLimit: mib * MIB, flags });
    expect(within(384)).toMatchObject({ shards: 1, blockCacheBytes: 16 * MIB, valueBytesMax: 16 * MIB });
    expect(within(768).requested.memory.memoryBytes).toBe(512 * MIB);
    for (const mib of [200, 400, 600, 768, 1200, 3000]) {
      const { shards, clientMemoryBytes, stateBytes, vectorBytes } = within(mib, { memoryBytes: `${mib}MiB` });
      expect(within(mib)).toMatchObject({ shards, clientMemoryBytes, stateBytes, vectorBytes });
    }
    expect(within(64, { shards: "8" }).memtableBytes).toBeWithin(17 * MIB, 18 * MIB);
    expect(within(65_536)).toMatchObject({ memtableBytes: 64 * MIB, blockCacheBytes: 64 * MIB });
    expect(within(256, { memoryBytes: "3GiB", shards: "1" }).memtableBytes).toBe(128 * MIB);
  });

  test("an empty variable is unset, unless empty is a value", () => {
    const file = { path: "node.toml", text: "shards = 5\nrack = 'a'\n" };
    const environment = { ENVELOPEDB_JOIN: "", ENVELOPEDB_SHARDS: "", ENVELOPEDB_RACK: "" };
    expect(resolveSettings({ ...NOTHING, file, environment })).toMatchObject({ join: undefined, shards: 5, rack: "" });
  });

  test("a mistake in the file is named with its line, wherever it stands", () => {
    const sound = ["# note", "httpHosts = '''", "a'''", "", "peers = [", '  "n1=a:1",', "]", "rack = 'a'"];
    for (const wrong of ["data = ./x", "data 'x'", 'data = "x']) {
      for (const at of [0, 1, 3, 4, 7, 8]) {
        const text = sound.toSpliced(at, 0, wrong).join("\r\n");
        expect(refusal({ file: { path: "node.toml", text } })).toMatch(new RegExp(`line ${at + 1}\\b`));
      }
    }
  });

  test("a node that shares its machine plans for its part of the cores", () => {
    expect(resolveSettings({ ...NOTHING, flags: { cores: "3", shards: "4" } })).toMatchObject({
      shards: 4,
      workers: 2,
    });
    expect(resolveSettings({ ...NOTHING, flags: { cores: "1" } })).toMatchObject({ workers: 1 });
  });

  test("workers follow the shards that were asked for, and 0 workers is a choice", () => {
    expect(resolveSettings({ ...NOTHING, flags: { shards: "3" } }).workers).toBe(3);
    expect(resolveSettings({ ...NOTHING, flags: { workers: "0" } }).workers).toBe(0);
  });

  test("every default can be typed as a flag, a variable and a line of the file", () => {
    const usual = resolveSettings(NOTHING);
    for (const { name, variable, fallback } of settingDocs()) {
      if (fallback === null) continue;
      expect(resolveSettings({ ...NOTHING, flags: { [name]: fallback } })).toEqual(usual);
      expect(resolveSettings({ ...NOTHING, environment: { [variable]: fallback } })).toEqual(usual);
      const literal = /^(\d+|true|false)$/.test(fallback) ? fallback : JSON.stringify(fallback);
      expect(resolveSettings({ ...NOTHING, file: { path: "f", text: `${name} = ${literal}` } })).toEqual(usual);
    }
  });

  test("a setting of a few words names them all, and takes each", () => {
    const choices = new Map(settingDocs().map((doc) => [doc.name, doc.choices]));
    expect(choices.get("tlsClient")).toEqual(["off", "on", "required"]);
    expect(choices.get("insecureOpen")).toEqual(["true", "false"]);
    expect(choices.get("heartbeatMs")).toBeNull();
    for (const [name, words] of choices) {
      for (const word of words ?? []) expect(parseSetting(name, word)).toHaveProperty("value");
      if (words !== null) expect(parseSetting(name, words.join(""))).toHaveProperty("problem");
    }
  });

  test("every setting says what it is", () => {
    for (const { name, description } of settingDocs()) expect(`${name}: ${description}`).toMatch(/: .{10,}/);
  });

  test("a nonsense value of any setting is refused by its name and its source", () => {
    for (const { name, flag, variable } of settingDocs()) {
      const nonsense = /^(data|.*File|.*Command)$/.test(name) ? "" : "no such = value!";
      expect(refusal({ flags: { [name]: nonsense } })).toContain(`${name} (from ${flag})`);
      if (nonsense !== "")
        expect(refusal({ environment: { [variable]: nonsense } })).toContain(`${name} (from ${variable})`);
      const text = `${name} = ${JSON.stringify(nonsense)}`;
      expect(refusal({ file: { path: "/etc/n.toml", text } })).toContain(`${name} (from /etc/n.toml)`);
    }
  });

  test.each<[SettingName, string, string]>([
    ["heartbeatMs", "0", "from 1 to"],
    ["heartbeatMs", "1.5", "whole number"],
    ["client", "localhost", "host:port"],
    ["client", "127.0.0.1:70000", "65535"],
    ["memtableBytes", "64MB", "KiB, MiB or GiB"],
    ["memtableBytes", "1MiB", "largest entry"],
    ["logLevel", "loud", "debug, info"],
    ["bucketsCreateByUse", "yes", "true or false"],
    ["memtableArenas", "2", "from 3 to"],
    ["electionMs", "299", "heartbeatMs"],
    ["peers", "n2=127.0.0.1:1", "this node"],
    ["peers", "n1=127.0.0.1:1,n1=127.0.0.1:2", "twice"],
    ["peers", "n1=127.0.0.1:1,n2=127.0.0.1:1", "twice"],
    ["peers", "n1", "n1=127.0.0.1:9101"],
    ["id", "a b", "letters"],
    ["id", "../x", "letters"],
  ])("%s %s is refused with a reason (%s)", (name, value, reason) => {
    const message = refusal({ flags: { [name]: value } });
    expect(message).toStartWith(`${name} (from `);
    expect(message).toContain(reason);
  });

  test("a name in the file that is no setting is refused", () => {
    expect(refusal({ file: { path: "n.toml", text: "heartbeat = 10" } })).toBe(
      "heartbeat (from n.toml) is not a setting",
    );
    expect(refusal({ file: { path: "n.toml", text: "__proto__ = 10" } })).toContain("n.toml");
  });

  test("a file that is not TOML is refused by its name", () => {
    expect(refusal({ file: { path: "n.toml", text: "heartbeatMs = = 3" } })).toContain("n.toml is not TOML");
  });

  test("bytes may be written with a binary suffix", () => {
    expect(resolveSettings({ ...NOTHING, flags: { segmentBytes: "8MiB" } }).segmentBytes).toBe(8 * 1024 * 1024);
    expect(resolveSettings({ ...NOTHING, flags: { keyBytesMax: "512" } }).keyBytesMax).toBe(512);
  });

  test("peers may be one text, a list or a table, and give this node its own peer address", () => {
    const expected = [
      { name: "n1", address: "10.0.0.1:9101" },
      { name: "n2", address: "[::1]:9101" },
    ];
    const text = "n1=10.0.0.1:9101,n2=[::1]:9101";
    const settings = resolveSettings({ ...NOTHING, flags: { peers: text } });
    expect(settings.peers).toEqual(expected);
    expect(settings.peer).toBe("10.0.0.1:9101");
    const forms = ["peers = ['n1=10.0.0.1:9101', 'n2=[::1]:9101']", "[peers]\nn1 = '10.0.0.1:9101'\nn2 = '[::1]:9101'"];
    for (const form of forms) {
      expect(resolveSettings({ ...NOTHING, file: { path: "f", text: form } }).peers).toEqual(expected);
    }
  });

  test("a node that joins may share peers, if it has an address of its own", () => {
    const shared = { id: "n4", peers: "n1=10.0.0.1:9101", join: "10.0.0.1:9101", peer: "10.0.0.4:9101" };
    const resolve = (changes) => () => resolveSettings({ ...NOTHING, flags: { ...shared, ...changes } });
    expect(resolve({})().peers.map(({ address }) => address)).toEqual(["10.0.0.1:9101", "10.0.0.4:9101"]);
    expect(resolve({ join: undefined })).toThrow("unless it is a later member, which needs the setting join");
    for (const peer of [undefined, "10.0.0.1:9101"]) expect(resolve({ peer })).toThrow("must be an address of n4");
  });

  test("a peer address of its own may differ from what the others dial", () => {
    const flags = { peers: "n1=10.0.0.1:9101", peer: "0.0.0.0:9101" };
    expect(resolveSettings({ ...NOTHING, flags })).toMatchObject({
      peer: "0.0.0.0:9101",
      peers: [{ name: "n1", address: "10.0.0.1:9101" }],
    });
  });

  test("settings of TLS are whole, or refused with what is missing or idle", () => {
    const pair = { tlsCertificate: "c", tlsKey: "k" };
    for (const [flags, why] of [
      [{ tlsClient: "on", tlsCertificate: "c" }, "tlsKey (from default) is needed, because tlsClient is on"],
      [{ tlsHttp: "on", tlsKey: "k" }, "tlsCertificate (from default) is needed, because tlsHttp is on"],
      [{ tlsPeer: "on", ...pair }, "tlsAuthority (from default) is needed, because tlsPeer is on"],
      [{ tlsClient: "required", ...pair }, "tlsAuthority (from default) is needed, because tlsClient is required"],
      [{ tlsAuthority: "a" }, "tlsAuthority (from --tls-authority) has no effect"],
      [{ tlsClient: "maybe" }, "must be off, on or required"],
    ] as const) {
      expect(refusal({ flags })).toContain(why);
    }
    expect(resolveSettings({ ...NOTHING, flags: { tlsClient: "on", ...pair } }).tlsAuthority).toBeUndefined();
  });
});

test("the announced host is one that a client can dial, and an announced port needs its port", () => {
  const withVariables = (environment: Record<string, string>) => () =>
    resolveSettings({ flags: {}, environment, file: null, cores: 2 });
  for (const host of ["db.example.com", "10.0.0.1", "fd00::1", "[fd00::1]"])
    expect(withVariables({ ENVELOPEDB_ANNOUNCE_HOST: host })().announceHost).toBe(host);
  for (const host of ["0.0.0.0", "::", "[::]", "db:9001", "10.0.0.1:9001", "[::1]:9001", "a b", "a,b", "redis://db"])
    expect(withVariables({ ENVELOPEDB_ANNOUNCE_HOST: host })).toThrow("without a port");
  expect(withVariables({ ENVELOPEDB_ANNOUNCE_CLIENT_PORT: "0" })).toThrow("from 1 to 65535");
  expect(withVariables({ ENVELOPEDB_ANNOUNCE_REDIS_CLUSTER_PORT: "7000" })).toThrow("without redisCluster");
});

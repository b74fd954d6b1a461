/** The syncs of a worker with several shards. The loop runs on the test's thread, and finds its requests in the ring. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { createRingPair, MainRingPort } from "../../src/bridge/ring-port.ts";
import { decodeReply, decodeShard, encodeRequest } from "../../src/bridge/shard-codec.ts";
import { createShardMemory } from "../../src/bridge/shard-memory.ts";
import { ByteReader } from "../../src/core/bytes/byte-reader.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { EnvelopeError } from "../../src/core/errors.ts";
import { BlockCache } from "../../src/engine/sstable/block-cache.ts";
import type { BackgroundSync } from "../../src/env/disk/background-sync.ts";
import { OverlappedSyncs } from "../../src/env/disk/overlapped-syncs.ts";
import { RealDisk } from "../../src/env/disk/real-disk.ts";
import type { DataKey } from "../../src/env/disk.ts";
import { withDataKey } from "../../src/env/encryption/encrypted-disk.ts";
import { runWorker } from "../../src/shard/worker-loop.ts";
import {
  BUCKET,
  encodeEntry,
  KIB,
  put,
  SILENT,
  Stamps,
  TestClock,
  temporaryDirectory,
  testOptions,
} from "./shard-harness.ts";

const CALLS = ["write", "startSync", "sync"];
const KEY = { id: new Uint8Array(8).fill(1), secret: new Uint8Array(32).fill(2) };

class TestWorker {
  /** The calls of the shards' files after their opening, and their replies, in order. */
  readonly events: string[] = [];
  /** May replace a background sync. */
  intercept = (_shard: number, sync: BackgroundSync): BackgroundSync => sync;
  readonly #directory = temporaryDirectory();
  readonly #rings = createRingPair(64 * KIB);
  readonly #main = new MainRingPort(this.#rings, 64 * KIB);
  readonly #disk = new RealDisk();
  readonly #stamps = new Stamps();
  readonly #lastIndexes: number[];
  #openedCount = 0;

  /** The worker has measured syncs of `syncMs`. Time passes only while it sleeps in the early part of a sync. */
  constructor(shardCount: number, syncMs: number) {
    this.#lastIndexes = new Array(shardCount).fill(0);
    let nowMs = 0;
    const syncs = new OverlappedSyncs(() => nowMs);
    const measured = {
      sync() {
        nowMs += syncMs;
      },
      startSync: () => null,
    };
    const wait = syncs.wait.bind(syncs);
    syncs.wait = () =>
      wait((timeoutMs) => {
        nowMs += timeoutMs;
      });
    for (let i = 0; i < 4; i++) syncs.run(() => syncs.begin(measured, () => undefined));
    this.#disk.syncs = syncs;
    this.#disk.open = (path, mode) => this.#recorded(RealDisk.prototype.open.call(this.#disk, path, mode));
  }

  append(shard: number): void {
    const index = ++this.#lastIndexes[shard];
    const entries = [encodeEntry(index, 1, [put("key", "value")], this.#stamps)];
    this.#send(shard, { type: "append", entries, commitIndex: 0, applyThrough: index, wantResults: true });
  }

  read(shard: number, minIndex: number): void {
    const read = { type: "get", bucket: BUCKET, key: utf8("key"), metadataOnly: false };
    this.#send(shard, { type: "read", requestId: 1, minIndex, nowMs: 0, reservationBytes: KIB, read });
  }

  stop(shard: number): void {
    this.#send(shard, { type: "stop", tidyUntilMs: 0 });
  }

  /** Gives each shard one entry and stops it. */
  runOneTurn(dataKey?: DataKey): string[] {
    for (const shard of this.#lastIndexes.keys()) {
      this.append(shard);
      this.stop(shard);
    }
    return this.run(dataKey);
  }

  run(dataKey?: DataKey): string[] {
    const shards = this.#lastIndexes.map((_, shard) => ({
      shard,
      options: testOptions(`${this.#directory}/${shard}`),
      memory: createShardMemory(64 * KIB, 3),
    }));
    const disk = withDataKey(this.#disk, dataKey);
    const env = { disk, clock: new TestClock(), log: SILENT, blockCache: new BlockCache(64 * KIB), modules: [] };
    try {
      runWorker(env, { rings: this.#rings, queueBytesMax: 64 * KIB, shards }, () => expect.unreachable(), undefined);
    } finally {
      rmSync(this.#directory, { recursive: true });
    }
    this.takeReplies();
    return this.events;
  }

  takeReplies(): void {
    this.#main.drain((bytes, start, end) => {
      const reader = new ByteReader("PROTOCOL", "the worker");
      reader.over(bytes, start, end);
      const shard = decodeShard(reader);
      const { type } = decodeReply(reader);
      if (type === "opened") this.#openedCount += 1;
      else this.events.push(`${type} ${shard}`);
    });
  }

  #send(shard: number, request: object): void {
    this.#main.open();
    encodeRequest(shard, request, this.#main.writer);
    this.#main.close();
    this.#main.flush();
  }

  #recorded(file) {
    const shard = Number(file.path.slice(this.#directory.length + 1).split("/")[0]);
    for (const name of CALLS) {
      const call = file[name].bind(file);
      file[name] = (...args) => {
        this.takeReplies();
        if (this.#openedCount === this.#lastIndexes.length) this.events.push(`${name} ${shard}`);
        return name === "startSync" ? this.intercept(shard, call()) : call(...args);
      };
    }
    return file;
  }
}

function repliesOf(shard: number, events: readonly string[]): string[] {
  const own = events.filter((event) => event.endsWith(` ${shard}`)).map((event) => event.split(" ")[0]);
  return own.filter((name) => !CALLS.includes(name));
}

const onLinux = test.skipIf(process.platform !== "linux");

onLinux.each([
  ["plain", undefined],
  ["encrypted", KEY],
])("the syncs of all shards have begun before the worker waits for one, in a %s directory", (_, dataKey) => {
  expect(new TestWorker(3, 0.2).runOneTurn(dataKey).slice(0, 9)).toEqual([
    ...["write 0", "write 1", "write 2", "startSync 1", "startSync 2", "sync 0"],
    ...["persisted 0", "persisted 1", "persisted 2"],
  ]);
});

test("a worker with one shard makes a fast sync on its own thread", () => {
  expect(new TestWorker(1, 0.2).runOneTurn().slice(0, 3)).toEqual(["write 0", "sync 0", "persisted 0"]);
});

onLinux.each([0.2, 3])("a failed sync of %d ms ends only its own shard, which acknowledges nothing", (syncMs) => {
  const worker = new TestWorker(3, syncMs);
  worker.intercept = (shard, sync) => ({
    ...sync,
    finish() {
      sync.finish();
      if (shard === 1) throw new EnvelopeError("IO", "cannot sync: EIO");
    },
  });
  const events = worker.runOneTurn();
  expect(repliesOf(1, events)).toEqual(["failed"]);
  expect(repliesOf(2, events)).toEqual(["persisted", "applied", "stopped"]);
});

onLinux("during a slow sync the other shards work, and its own shard takes its requests afterwards", () => {
  const worker = new TestWorker(2, 3);
  let waitCount = 0;
  const held = (sync: BackgroundSync): BackgroundSync => ({
    ...sync,
    hasEnded() {
      worker.takeReplies();
      return worker.events.includes("stopped 1");
    },
    wait(timeoutMs) {
      expect(++waitCount).toBeLessThan(100_000);
      // The runtime does not sleep for less than a millisecond.
      if (waitCount > 1) return Bun.sleepSync(Math.ceil(timeoutMs));
      for (const shard of [0, 1]) {
        worker.append(shard);
        worker.stop(shard);
      }
    },
  });
  worker.intercept = (shard, sync) => (shard === 0 ? held(sync) : sync);
  worker.append(0);
  const events = worker.run();
  const during = events.slice(0, events.indexOf("stopped 1"));
  expect(during.filter((event) => event.endsWith(" 0"))).toEqual(["write 0", "startSync 0"]);
  expect(repliesOf(1, during)).toEqual(["persisted", "applied"]);
  expect(repliesOf(0, events)).toEqual(["persisted", "applied", "persisted", "applied", "stopped"]);
});

onLinux.each([1, 2])("with %d shards on its worker, a shard answers a read during its slow sync", (shardCount) => {
  const worker = new TestWorker(shardCount, 3);
  let waitCount = 0;
  worker.intercept = (_, sync) => ({
    ...sync,
    hasEnded() {
      worker.takeReplies();
      return worker.events.includes("readResult 0");
    },
    wait() {
      expect(++waitCount).toBeLessThan(1000);
      if (waitCount > 1) return;
      worker.append(0);
      worker.read(0, 0);
      worker.read(0, 2);
      for (let shard = 0; shard < shardCount; shard++) worker.stop(shard);
    },
  });
  worker.append(0);
  const replies = repliesOf(0, worker.run());
  expect(replies).toEqual(["readResult", "persisted", "applied", "persisted", "readResult", "applied", "stopped"]);
});

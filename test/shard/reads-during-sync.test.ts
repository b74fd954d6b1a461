/** What a shard does while a worker syncs its log in the background. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { HeldSyncDisk } from "./held-sync-disk.ts";
import { BUCKET, encodeEntry, put, ShardHarness } from "./shard-harness.ts";

/** The key has the value 1. Entry 2 is durable but not committed, and entry 3 is being synced. */
class SyncingShard extends ShardHarness {
  readonly #disk: HeldSyncDisk;

  constructor(disk = new HeldSyncDisk()) {
    super({ disk });
    this.#disk = disk;
    this.run(put("k", "1"));
    this.appendAt(2, "2", 1);
    this.shard.turn();
    disk.isHolding = true;
    this.appendAt(3, "3", 1);
    this.shard.turn();
  }

  appendAt(index: number, value: string, commitIndex: number, term = 1): void {
    const entries = [encodeEntry(index, term, [put("k", value)], this.stamps)];
    this.send({ type: "append", entries, commitIndex, applyThrough: commitIndex, wantResults: false });
  }

  /** Returns a function that gives the value, or undefined while the read has no answer. */
  readAt(minIndex: number): () => string | undefined {
    const id = this.sendRead({ type: "get", bucket: BUCKET, key: utf8("k"), metadataOnly: false }, minIndex);
    return () => (this.answerOf(id) === null ? undefined : text(this.answerOf(id).value));
  }

  endSync(): void {
    this.#disk.isHolding = false;
    this.#disk.end();
    this.shard.turn();
  }
}

test("reads pass queued appends, and each sees the commit indexes that were sent before it", () => {
  using syncing = new SyncingShard();
  const reads = [syncing.readAt(1)];
  syncing.appendAt(4, "4", 2);
  reads.push(syncing.readAt(2));
  syncing.send({ type: "commit", commitIndex: 4 });
  reads.push(syncing.readAt(3), syncing.readAt(4));
  syncing.shard.readDuringSync();
  expect(reads.map((read) => read())).toEqual(["1", "2", undefined, undefined]);
  expect(syncing.ofType("persisted").at(-1).lastIndex).toBe(2);
  syncing.endSync();
  expect(reads.map((read) => read())).toEqual(["1", "2", "3", "4"]);
});

test("a commit index behind a queued append does not commit the entries that this append supersedes", () => {
  using syncing = new SyncingShard();
  syncing.appendAt(2, "of the next leader", 1, 2);
  syncing.send({ type: "commit", commitIndex: 2 });
  const read = syncing.readAt(2);
  syncing.shard.readDuringSync();
  expect(read()).toBeUndefined();
  syncing.endSync();
  expect(read()).toBe("of the next leader");
});

test("neither a read nor a commit index passes a request that depends on the applied state", () => {
  using syncing = new SyncingShard();
  syncing.send({ type: "reportWrites", requestId: 100, isOn: true });
  syncing.send({ type: "commit", commitIndex: 2 });
  const read = syncing.readAt(1);
  syncing.shard.readDuringSync();
  expect([read(), syncing.ofType("applied").at(-1).appliedIndex]).toEqual([undefined, 1]);
  syncing.endSync();
  expect([read(), syncing.ofType("applied").at(-1).appliedIndex]).toEqual(["1", 2]);
});

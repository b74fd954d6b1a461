/** A follower's way to a snapshot: whatever comes late or twice, Raft and the shard hear the same end of it. */
import { SNAPSHOT_CALL } from "../../../src/cluster/catch-up/snapshot-frame-format.ts";
import { testCalls } from "../peers/test-calls.ts";
import { expect, test } from "bun:test";
import type { Answer, Question } from "../../../src/cluster/link/shard-questions.ts";
import { SnapshotFetch } from "../../../src/cluster/catch-up/snapshot-fetch.ts";
import { logIndex, NO_NODE, nodeId } from "../../../src/core/ids.ts";
import { OK } from "../../../src/record/result.ts";

const LEADER = nodeId(2);
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

class Follower {
  readonly events: string[] = [];
  readonly fetch: SnapshotFetch;
  leader = LEADER;
  readonly calls = testCalls(SNAPSHOT_CALL, ({ piece }) =>
    this.events.push(piece === null ? "ask what it is" : `ask at ${piece.offset}`),
  );
  readonly #asked: ((answer: Answer) => void)[] = [];

  constructor() {
    this.fetch = new SnapshotFetch(0, this.calls.clock, SILENT, {
      ask: (question: Question, done) => {
        this.events.push(question.type);
        this.#asked.push(done);
      },
      peerCalls: this.calls.peerCalls,
      timeoutFactor: 1,
      windowBytesMax: 1 << 20,
      leader: () => this.leader,
      isConnected: () => false,
      startInstall: () => true,
      installed: () => this.events.push("installed"),
      abandoned: () => this.events.push("abandoned"),
    });
  }

  take(): string[] {
    return this.events.splice(0);
  }

  /** The shard answers the oldest question. */
  answer(answer: Answer): void {
    this.#asked.shift()?.(answer);
  }
}

/** A follower that has everything of a snapshot of one file; its shard has been told to take it over. */
function ending(): Follower {
  const follower = new Follower();
  const { fetch } = follower;
  fetch.begin({ from: LEADER, id: 7, index: logIndex(5) });
  follower.calls.give(LEADER, { kind: "description", snapshot: 7, description: new Uint8Array(1) });
  follower.answer({ type: "installBegun", requestId: 1, files: [{ byteCount: 3, heldBytes: 0 }] });
  follower.calls.pass(2_500);
  follower.calls.give(LEADER, { kind: "piece", snapshot: 7, file: 0, offset: 0, bytes: new Uint8Array(3) });
  follower.answer({ type: "done", requestId: 2, result: OK });
  expect(follower.take()).toEqual([
    "ask what it is",
    "installBegin",
    "ask at 0",
    "ask at 0",
    "installPiece",
    "installEnd",
  ]);
  return follower;
}

test("the leader's word that the snapshot is gone comes too late once the shard takes it over", () => {
  const follower = ending();
  // The answer to what was asked a second time.
  follower.calls.give(LEADER, { kind: "gone", snapshot: 7 });
  expect(follower.take()).toEqual([]);
  follower.answer({ type: "installed", requestId: 3, boot: {} as never });
  expect(follower.take()).toEqual(["installed"]);
});

test("what the shard refuses at the end is abandoned", () => {
  const follower = ending();
  follower.answer({ type: "done", requestId: 3, result: { kind: "error", code: "CORRUPTION", message: "damaged" } });
  expect(follower.take()).toEqual(["abandoned"]);
});

test("a snapshot that is gone before all of it has come is abandoned", () => {
  const follower = new Follower();
  follower.fetch.begin({ from: LEADER, id: 7, index: logIndex(5) });
  follower.calls.give(LEADER, { kind: "gone", snapshot: 6 });
  follower.calls.give(nodeId(3), { kind: "gone", snapshot: 7 });
  expect(follower.take()).toEqual(["ask what it is"]);
  follower.calls.give(LEADER, { kind: "gone", snapshot: 7 });
  expect(follower.take()).toEqual(["abandoned"]);
});

test("a silent source that no longer leads is given up after seconds", () => {
  const follower = new Follower();
  follower.fetch.begin({ from: LEADER, id: 7, index: logIndex(5) });
  follower.leader = NO_NODE;
  follower.calls.pass(20);
  expect(follower.take()).toEqual(["ask what it is"]);
  follower.calls.pass(2_500);
  expect(follower.take()).toEqual(["abandoned"]);
});

test("pieces that arrive out of order are written in order, and a slow disk stops the requests", () => {
  const pieceBytes = 128 * 1024;
  const follower = new Follower();
  const give = (place: number) =>
    follower.calls.give(LEADER, {
      kind: "piece",
      snapshot: 7,
      file: 0,
      offset: place * pieceBytes,
      bytes: new Uint8Array(pieceBytes),
    });
  follower.fetch.begin({ from: LEADER, id: 7, index: logIndex(5) });
  follower.calls.give(LEADER, { kind: "description", snapshot: 7, description: new Uint8Array(1) });
  follower.answer({ type: "installBegun", requestId: 1, files: [{ byteCount: 9 * pieceBytes, heldBytes: 0 }] });
  give(1);
  expect(follower.take().slice(2)).toEqual(["ask at 0", `ask at ${pieceBytes}`]);
  give(0);
  expect(follower.take()).toEqual(["installPiece", "installPiece"]);
  follower.answer({ type: "done", requestId: 2, result: OK });
  expect(follower.take()).toEqual([`ask at ${2 * pieceBytes}`]);
});

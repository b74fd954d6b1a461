/** A leader's snapshots: one for all who come, and whoever asks for one that is gone is offered another. */
import { expect, test } from "bun:test";
import type { Answer, Question } from "../../../src/cluster/link/shard-questions.ts";
import { SnapshotSource } from "../../../src/cluster/catch-up/snapshot-source.ts";
import { logIndex, nodeId, term } from "../../../src/core/ids.ts";
import type { Clock } from "../../../src/env/clock.ts";

const [A, B] = [nodeId(2), nodeId(3)];
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

class Leader {
  readonly events: string[] = [];
  readonly source: SnapshotSource;
  nowMs = 0;
  /** The index at which the shard's tables end. */
  flushedIndex = 10;
  canRead = true;
  #lastId = 0;

  constructor() {
    const clock = { monotonicMs: () => this.nowMs } as Clock;
    this.source = new SnapshotSource(0, clock, SILENT, {
      ask: (question, done) => done(this.#answer(question)),
      askPiece: (_to, _bytesMax, question, done) => done(this.#answer(question)),
      drop: (id) => this.events.push(`drop ${id}`),
      offer: (to, { id, index }) => this.events.push(`offer ${to} ${id} at ${index}`),
      failed: (to) => this.events.push(`failed ${to}`),
    });
  }

  #answer(question: Question): Answer {
    if (question.type === "snapshot") {
      const id = ++this.#lastId;
      const bytes = new Uint8Array(3);
      const place = { index: logIndex(this.flushedIndex), term: term(1) };
      return { type: "snapshotMade", requestId: 1, id, ...place, configuration: bytes, description: bytes };
    }
    if (this.canRead) return { type: "snapshotPiece", requestId: 1, bytes: new Uint8Array(1) };
    return { type: "done", requestId: 1, result: { kind: "error", code: "CORRUPTION", message: "unreadable" } };
  }

  ask(from, question) {
    this.source.asked(from, question, ({ kind, snapshot }) => this.events.push(`give ${from} ${kind} of ${snapshot}`));
  }

  take(): string[] {
    return this.events.splice(0);
  }
}

test("one snapshot serves all whom it brings to where the log begins; a later one takes its place", () => {
  const leader = new Leader();
  const { source } = leader;
  source.wanted(A, logIndex(11));
  source.wanted(B, logIndex(11));
  expect(leader.take()).toEqual(["offer 2 1 at 10", "offer 3 1 at 10"]);
  leader.flushedIndex = 20;
  source.wanted(B, logIndex(15));
  expect(leader.take()).toEqual(["drop 1", "offer 3 2 at 20"]);
  leader.ask(A, { snapshot: 1, piece: null });
  expect(leader.take()).toEqual(["give 2 gone of 1", "failed 2"]);
  source.wanted(A, logIndex(15));
  leader.ask(A, { snapshot: 2, piece: { file: 0, offset: 0, byteCount: 1 } });
  expect(leader.take()).toEqual(["offer 2 2 at 20", "give 2 piece of 2"]);
});

test("one that the log no longer follows is dropped, and a repeated piece is no progress", () => {
  const leader = new Leader();
  const { source } = leader;
  const fetch = (...offsets) => {
    leader.ask(A, { snapshot: 1, piece: null });
    for (const offset of offsets) leader.ask(A, { snapshot: 1, piece: { file: 0, offset, byteCount: 1 } });
    return source.fetchedBytesOf(A, 1);
  };
  source.wanted(A, logIndex(1));
  expect([fetch(0, 1, 0, 1), fetch(0, 1), fetch(0, 1, 2)]).toEqual([2, 2, 3]);
  leader.take();
  source.logReleased(logIndex(11));
  expect(leader.take()).toEqual([]);
  source.logReleased(logIndex(12));
  leader.ask(A, { snapshot: 1, piece: null });
  expect(leader.take()).toEqual(["drop 1", "give 2 gone of 1", "failed 2"]);
});

test("a piece is sent again only if it may have been lost", () => {
  const leader = new Leader();
  const question = { snapshot: 1, piece: { file: 0, offset: 0, byteCount: 1 } };
  leader.source.wanted(A, logIndex(1));
  leader.take();
  const answerCount = () => {
    leader.ask(A, question);
    return leader.take().length;
  };
  leader.source.asked(A, question, () => false);
  expect([answerCount(), answerCount()]).toEqual([1, 0]);
  leader.source.lost(A);
  expect([answerCount(), answerCount()]).toEqual([1, 0]);
});

test("one that cannot be read is dropped, and one that nobody asks for after a while", () => {
  const leader = new Leader();
  const { source } = leader;
  source.wanted(A, logIndex(1));
  leader.canRead = false;
  leader.ask(A, { snapshot: 1, piece: { file: 0, offset: 0, byteCount: 1 } });
  expect(leader.take()).toEqual(["offer 2 1 at 10", "drop 1", "give 2 gone of 1", "failed 2"]);
  source.wanted(A, logIndex(1));
  leader.nowMs += 60_000;
  source.tick();
  expect(leader.take()).toEqual(["offer 2 2 at 10"]);
  leader.nowMs += 1;
  source.tick();
  expect(leader.take()).toEqual(["drop 2"]);
});

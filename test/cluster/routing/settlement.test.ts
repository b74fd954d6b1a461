/** What a node does with the requests of a lost leader, for each answer that the next leader can give about them. */
import { expect, test } from "bun:test";
import { CallType, ConnectionOrdering } from "../../../src/cluster/api/operation.ts";
import {
  decodeForwarded,
  decodeFrameHead,
  encodeClosing,
  encodeForwarded,
  encodeForwardOutcome,
  encodeFrameHead,
  decodeForwardOutcome,
} from "../../../src/cluster/routing/forward-format.ts";
import { LEADER_LOST } from "../../../src/cluster/reads/pending-reads.ts";
import { ForwardServer } from "../../../src/cluster/routing/forward-server.ts";
import { Forwarder } from "../../../src/cluster/routing/forwarder.ts";
import { Request } from "../../../src/cluster/routing/epoch-request.ts";
import { ByteReader } from "../../../src/core/bytes/byte-reader.ts";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { MemoryPool, UNCHARGED } from "../../../src/core/memory-pool.ts";
import { bytesIn, CommandReader, CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { FOUND_RECEIPTS, epochId } from "../../../src/record/receipt-format.ts";
import { errorResult, integerResult, NIL, OK } from "../../../src/record/result.ts";
import { RESULT } from "../../../src/record/result-format.ts";
import { commitKey, decodeLock, encodeLock, WaitPolicy } from "../../../src/record/system/commit-format.ts";
import { LeadingGroup, linkOver, put } from "../leading-group.ts";

const SESSION = 77;
const COMMITTED = 10;
const HOLD = {
  sequence: 1,
  stream: 1,
  part: 0,
  home: 0,
  leaseMs: 1,
  waitPolicy: WaitPolicy.sole,
  keys: [],
  ranges: [],
  staged: [],
};
const STAMP = { high: 5, low: 6 };

function readerOf(bytes: Uint8Array): ByteReader {
  return new ByteReader("PROTOCOL", "a test").over(bytes);
}

function workOf(name: string) {
  const key = utf8(name);
  if (name === "hold") return { kind: "call", type: CallType.hold, body: encodeLock(HOLD) };
  if (name.startsWith("lock of ")) {
    const keys = [{ bucket: 1, key: key.subarray(8), isExclusive: true, wanted: 0, addedBytes: 0, mark: null }];
    return Object.assign(put(rangeOf(commitKey(1, 0)), rangeOf(encodeLock({ ...HOLD, keys }))), {
      type: CommandType.lockPart,
      bucket: SYSTEM_BUCKET,
    });
  }
  if (name.startsWith("write")) return put(rangeOf(key), rangeOf(key));
  return { kind: "read", read: { type: "get", bucket: 1, key, metadataOnly: false } };
}

function nameOfWork(work): string {
  if (work.kind === "call") return "hold";
  if (work.type === CommandType.lockPart) return `lock of ${text(decodeLock(bytesIn(work.value)).keys[0].key)}`;
  return text(work.read?.key ?? bytesIn(work.key));
}

/** A node with one connection, whose operations are named "write …" or "read …". They have been sent to node 2. */
class Requester {
  leader = { node: 2, term: 1, isSelf: false };
  nowMs = 1000;
  readonly results = {};
  readonly operations = {};
  /** What the leaders have got since the last `take`. */
  #sent = [];
  readonly #numbers = {};
  readonly #ordering = new ConnectionOrdering(1, 1);
  #sequence = 0;
  readonly forwarder = new Forwarder({
    ...{ self: 1, shard: 0, session: SESSION, settings: { requestTimeoutMs: 5000, electionMs: 300 } },
    ...{ nowMs: () => this.nowMs, followedTerm: () => 0, committedIndex: () => COMMITTED, wake: () => undefined },
    leader: () => this.leader,
    leadsIn: () => this.leader.isSelf,
    answered: ({ tag }, result) => (this.results[tag] = result.code ?? result.value ?? result.kind),
    transport: {
      ...{ connected: () => true, tellsVersions: true, namesConnections: true, hasReceipts: true },
      frame: (_to, _type, _shard, write) => this.#receive(write),
    },
  });

  constructor(...names: string[]) {
    this.submit(...names);
    this.take();
  }

  submit(...names: string[]): void {
    for (const tag of names) {
      const operation = { sequence: ++this.#sequence, work: workOf(tag), bucket: null, ordering: this.#ordering };
      this.operations[tag] = operation;
      this.forwarder.hold({
        ...operation,
        afterOwnWrite: true,
        readMode: "linearizable",
        account: UNCHARGED,
        tag,
        deadlineMs: 5000,
      });
    }
  }

  /** The names of what is sent in a turn. */
  take(): string[] {
    this.forwarder.pump();
    return this.#sent.splice(0);
  }

  answer(name: string, result): void {
    const body = new ByteWriter();
    body.u32(SESSION);
    encodeForwardOutcome(this.#numbers[name], result, body);
    this.forwarder.onReply(this.leader.node, body.copy());
  }

  /** Node 3 takes over, and has these receipts. Returns what is sent afterwards. */
  failOver(receipts, wholeFromIndex = COMMITTED + 1): string[] {
    this.forwarder.onLost(this.leader.node);
    this.leader = { node: 3, term: this.leader.term + 1, isSelf: false };
    const [closing, ...others] = this.take();
    if (!Array.isArray(closing)) return [closing, ...others];
    expect(others).toEqual([]);
    const outcomes = closing.map((name) => {
      const { result, past = null } = receipts[name] ?? {};
      return result === undefined ? null : { answers: [encodeWhole(RESULT, result)], past };
    });
    this.answer("closing", { kind: "bytes", bytes: encodeWhole(FOUND_RECEIPTS, { wholeFromIndex, outcomes }) });
    return this.take();
  }

  #receive(write): boolean {
    const body = new ByteWriter();
    write(body);
    const reader = readerOf(body.copy());
    decodeFrameHead(reader, true);
    while (reader.remaining > 0) {
      const { requestId, work, asked } = decodeForwarded(reader, new CommandReader());
      const name = asked ? "closing" : nameOfWork(work);
      const nameOf = (number) => Object.keys(this.#numbers).find((one) => this.#numbers[one] === number);
      this.#sent.push(
        asked?.map(nameOf) ?? (work.read?.type === "before" ? `${name} at ${work.read.stamp.low}` : name),
      );
      this.#numbers[name] = requestId;
    }
    return true;
  }
}

test("a write that never ran is sent again although a later hold of its connection has been answered", () => {
  const requester = new Requester("write 1", "hold");
  requester.answer("hold", NIL);
  expect(requester.failOver({})).toEqual(["write 1"]);
});

test("a write that ran gets its result, and the others are sent again before new ones", () => {
  const requester = new Requester("write 1", "write 2", "read 3");
  requester.submit("write 4");
  expect(requester.failOver({ "write 1": { result: integerResult(8) } })).toEqual(["write 2", "read 3", "write 4"]);
  expect(requester.results).toEqual({ "write 1": 8n });
  expect(requester.forwarder.figures).toMatchObject({
    outcomes_recovered: 1,
    operations_resent: 2,
    outcomes_unknown: 0,
  });
});

test.each([
  [true, ["read"], {}],
  [false, [], { read: "UNAVAILABLE" }],
])("a deposed leader counts the time of its own read from the end of a wait for memory: %p", (waits, sent, results) => {
  const requester = new Requester();
  const { forwarder } = requester;
  const pool = new MemoryPool(2 ** 26, { monotonicMs: () => requester.nowMs, soon: (run) => run(), after: () => null });
  const account = pool.open("connection");
  const read = { work: workOf("read"), bucket: null, ordering: null, readMode: "linearizable", account, tag: "read" };
  const request = Request.of(forwarder, false, { ...read, sequence: 1, deadlineMs: 5000 });
  forwarder.addOwn(request, null, 1, 0);
  requester.nowMs = 9000;
  if (waits) account.wait(2 ** 20, 1, () => undefined);
  requester.leader = { node: 3, term: 2, isSelf: false };
  forwarder.ownResult(request, LEADER_LOST);
  forwarder.expire(requester.nowMs);
  expect([requester.take(), requester.results]).toEqual([sent, results]);
});

test.each([
  [true, ["read"], {}],
  [false, [], { read: "UNAVAILABLE" }],
])("a read whose leader is lost counts its time from the end of a wait for memory: %p", (waits, sent, results) => {
  const requester = new Requester();
  const { forwarder } = requester;
  const pool = new MemoryPool(2 ** 26, { monotonicMs: () => requester.nowMs, soon: (run) => run(), after: () => null });
  const account = pool.open("connection");
  const read = { work: workOf("read"), bucket: null, ordering: null, readMode: "linearizable", account, tag: "read" };
  forwarder.hold({ ...read, sequence: 1, deadlineMs: 5000 });
  expect(requester.take()).toEqual(["read"]);
  requester.nowMs = 9000;
  if (waits) account.wait(2 ** 20, 1, () => undefined);
  forwarder.onLost(2);
  forwarder.expire(requester.nowMs);
  expect([requester.take(), requester.results]).toEqual([sent, results]);
});

test("a write in a gap of the receipts is unknown, and is not sent again", () => {
  const requester = new Requester("write 1", "read 2");
  expect(requester.failOver({}, COMMITTED + 2)).toEqual(["read 2"]);
  expect(requester.results).toEqual({ "write 1": "UNKNOWN_OUTCOME" });
  expect(requester.forwarder.figures).toMatchObject({ receipt_gaps: 1, outcomes_unknown: 1 });
});

test("a read is repeated before the write that has passed it, also if that write was answered", () => {
  const requester = new Requester("read 1", "write 2", "read 3");
  requester.answer("write 2", OK);
  expect(requester.failOver({ "write 2": { result: OK, past: STAMP } })).toEqual(["read 1 at 6", "read 3"]);
  expect(requester.failOver({})).toEqual(["read 1 at 6", "read 3"]);
});

test.each([
  ["lock of another key", "read 2"],
  ["lock of read 2", "read 2 at 6"],
])("a read behind a write is repeated before a later lock only if that has its key: %s", (lock, repeated) => {
  const requester = new Requester("write 1", "read 2", lock);
  requester.answer(lock, OK);
  expect(requester.failOver({ "write 1": { result: OK }, [lock]: { result: OK, past: STAMP } })).toEqual([repeated]);
});

test.each([
  ["lock of another key", ["write 1"], undefined],
  ["lock of write 1", [], "UNAVAILABLE"],
])("a write that never ran is repeated behind a later lock only if that lacks its key: %s", (lock, repeated, code) => {
  const requester = new Requester("write 1", lock);
  requester.answer(lock, OK);
  expect(requester.failOver({})).toEqual(repeated);
  expect(requester.results["write 1"]).toBe(code);
});

test("a lock that was refused has not passed the read before it", () => {
  const requester = new Requester("read 1", "write 2");
  requester.operations["write 2"].work.type = CommandType.lockPart;
  requester.answer("write 2", NIL);
  expect(requester.failOver({})).toEqual(["read 1"]);
});

test("a read fails if a write may have passed it and the state before is not kept", () => {
  const requester = new Requester("read 1", "write 2", "read 3");
  expect(requester.failOver({}, COMMITTED + 2)).toEqual(["read 3"]);
  expect(requester.results).toEqual({ "read 1": "UNAVAILABLE", "write 2": "UNKNOWN_OUTCOME" });
});

test("the answer of a read waits for that of an earlier one, and is dropped if that one is repeated", () => {
  const requester = new Requester("read 1", "read 2", "read 3", "read 4");
  requester.answer("read 2", NIL);
  requester.answer("read 4", NIL);
  expect(requester.results).toEqual({});
  requester.answer("read 1", NIL);
  expect(requester.failOver({})).toEqual(["read 3", "read 4"]);
  expect(requester.results).toEqual({ "read 1": "nil", "read 2": "nil" });
});

test("a refused write is not executed behind its successor, with or without a note of the refusal", () => {
  for (const [note, code] of [
    [{ result: errorResult("QUOTA_EXCEEDED", "full") }, "QUOTA_EXCEEDED"],
    [undefined, "UNAVAILABLE"],
  ]) {
    const requester = new Requester("write 1", "write 2", "write 3");
    expect(requester.failOver({ "write 1": note, "write 2": { result: OK } })).toEqual(["write 3"]);
    expect(requester.results).toEqual({ "write 1": code, "write 2": "ok" });
  }
});

test("a leader of an earlier term is not asked, and without a leader the write is unknown at its deadline", () => {
  const requester = new Requester("write 1", "read 2");
  requester.forwarder.onLost(2);
  requester.leader = { node: 3, term: 0, isSelf: false };
  expect(requester.take()).toEqual([]);
  requester.forwarder.expire(5000);
  expect(requester.results).toEqual({ "write 1": "UNKNOWN_OUTCOME", "read 2": "UNAVAILABLE" });
});

test("an overdue answer closes the epoch, unless that epoch has only just begun", () => {
  const requester = new Requester("write 1");
  requester.forwarder.expire(4600);
  expect(requester.take()).toEqual([["write 1"]]);
  const late = new Requester();
  late.nowMs = 4550;
  late.submit("write 1");
  expect(late.take()).toEqual(["write 1"]);
  late.forwarder.expire(4600);
  expect(late.take()).toEqual([]);
});

test("clients are paused before an operation is refused for lack of a leader", () => {
  const requester = new Requester();
  for (let i = 0; i < 100 && !requester.forwarder.isFull; i++) requester.submit("write".padEnd(512 * 1024));
  expect([requester.forwarder.isFull, requester.results]).toEqual([true, {}]);
});

/** A real leader, and the outcomes that it has sent to node 2. */
function serving() {
  const leading = new LeadingGroup();
  const outcomes = {};
  const frame = (_to, _type, _shard, write): boolean => {
    const body = new ByteWriter();
    write(body);
    for (const reader = readerOf(body.copy().subarray(4)); reader.remaining > 0; ) {
      const { requestId, result } = decodeForwardOutcome(reader);
      outcomes[requestId] = result;
    }
    return true;
  };
  const server = new ForwardServer(leading.group, 2, SESSION, linkOver({ frame, backlogBytes: () => 0 }));
  const send = (head, write): void => {
    const body = new ByteWriter();
    encodeFrameHead({ session: SESSION, followedTerm: 0, term: leading.group.term, confirmed: 1, ...head }, body);
    write(body);
    server.onForward(body.copy(), true);
    server.flush();
  };
  const write = (head, number) => send(head, (body) => encodeForwarded(number, { work: workOf("write") }, body));
  const close = (head, number) => send(head, (body) => encodeClosing(number, [1], body));
  return { leading, server, outcomes, send, write, close };
}

test("a leader admits nothing of a closed epoch, of an epoch whose link has broken, or of another term", () => {
  const { leading, server, outcomes, write, close } = serving();
  const { term, openIndex } = leading.group;
  write({ epoch: 1 }, 1);
  close({ epoch: 1 }, 2);
  write({ epoch: 1 }, 3);
  write({ epoch: 2 }, 4);
  server.lose();
  write({ epoch: 2 }, 5);
  write({ epoch: 3, term: term - 1 }, 6);
  close({ epoch: 4, term: term + 1 }, 7);
  expect(outcomes).toEqual({ 3: "returned", 5: "returned", 6: "returned", 7: "returned" });
  // The read of receipts waits for the entry that was still open.
  const asked = leading.requests.filter(({ type }) => type === "read");
  expect(asked).toMatchObject([{ minIndex: openIndex + 1, read: { type: "receipts", epoch: epochId(2, SESSION, 1) } }]);
});

test("a peer cannot read the receipts of an epoch without closing it", () => {
  const work = { kind: "read", read: { type: "receipts", bucket: 0, epoch: epochId(3, 1, 1), numbers: [1] } };
  const ask = () => serving().send({ epoch: 1 }, (body) => encodeForwarded(1, { work }, body));
  expect(ask).toThrow("a forwarded read of receipts");
});

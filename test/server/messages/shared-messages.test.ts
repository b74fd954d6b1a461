/** Messages that many receivers share: their order among replies, their memory, and the pace of their publishers. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { Random } from "../../../src/core/random.ts";
import { MessageQueue, SharedMessages } from "../../../src/server/messages/message-queue.ts";
import { afterReceivers } from "../../../src/server/messages/publisher-pace.ts";
import { ReplyStream } from "../../../src/server/resp/reply-stream.ts";
import { BufferPool } from "../../../src/wire/buffer-pool.ts";
import { RespWriter } from "../../../src/wire/resp-writer.ts";

const MIB = 2 ** 20;
const SESSION = { version: 2, replies: "on" };
const WILLING = { write: (_bytes, _start, byteCount) => byteCount };

function sharedMessages(bytesMax = Number.POSITIVE_INFINITY) {
  const memory = { bytesMax, countedBytes: 0, addShared: (byteCount) => (memory.countedBytes += byteCount) };
  return { memory, shared: new SharedMessages(memory) };
}

function queueWith(shared, messages, onClosed = () => {}) {
  const queue = new MessageQueue(shared, () => {
    queue.clear();
    onClosed();
  });
  for (const message of messages) {
    queue.add(message);
    queue.admit(new Uint8Array(0));
  }
  return queue;
}

test.each([1, 2, 3, 4, 5, 6])(
  "messages and replies leave in their order, whatever the socket takes: seed %d",
  (seed) => {
    const random = new Random(seed);
    const { memory, shared } = sharedMessages();
    const pool = new BufferPool();
    const replies = new ReplyStream({ output: { pool, scratch: new RespWriter(pool) } }, { note() {} }, 0);
    const [expected, sent, open] = [[], [], []];
    const line = () => `${expected.length}:`.padEnd(random.below(20) === 0 ? 70_000 : random.below(3000), "x");
    const socket = {
      write(bytes, start, byteCount) {
        const taken = Math.min(byteCount, random.below(3) === 0 ? random.below(5000) : byteCount);
        sent.push(text(bytes.subarray(start, start + taken)));
        return taken;
      },
    };
    const answer = ([tag, reply]) => replies.answer(tag, (to) => to.simple(reply));
    for (let i = 0; i < 400; i++) {
      const [kind, next] = [random.below(6), line()];
      if (kind < 4) expected.push(kind < 2 ? next : `+${next}\r\n`);
      if (kind < 2) replies.push(utf8(next), () => new MessageQueue(shared, () => {}));
      else if (kind === 2) open.push([replies.open(0, false, SESSION), next]);
      else if (kind === 3) {
        replies.begin(SESSION).simple(next);
        replies.end();
      } else if (kind === 4) for (const one of open.splice(random.below(open.length + 1), 3)) answer(one);
      else replies.send(socket, random.below(2) === 0 ? random.below(9000) : Number.POSITIVE_INFINITY);
    }
    for (const one of open) answer(one);
    expect(replies.unsentBytes).toBe(expected.join("").length - sent.join("").length);
    for (let i = 0; i < 1000 && replies.unsentBytes > 0; i++) replies.send(socket, Number.POSITIVE_INFINITY);
    expect(sent.join("") === expected.join("")).toBe(true);
    expect([memory.countedBytes, shared.queues.size]).toEqual([0, 0]);
  },
);

test("a message counts once, until its last receiver has sent it or has gone", () => {
  const { memory, shared } = sharedMessages();
  const message = new Uint8Array(MIB);
  const [gone, ...others] = Array.from({ length: 500 }, () => queueWith(shared, [message]));
  for (const queue of others) queue.send(WILLING, Number.POSITIVE_INFINITY);
  expect(memory.countedBytes).toBeWithin(MIB, MIB + 1000);
  gone.clear();
  expect(memory.countedBytes).toBe(0);
});

test("beyond the limit only the receivers that are farthest behind are closed", () => {
  const { shared } = sharedMessages(16 * MIB);
  const closed = [];
  for (const count of [2, 5, 1, 3]) {
    const messages = Array.from({ length: count }, () => new Uint8Array(MIB));
    queueWith(shared, messages, () => closed.push(count));
  }
  shared.relieve();
  expect(closed).toEqual([5]);
});

test("a publisher waits for receivers that catch up, not for a laggard, and for a stopped one only once", () => {
  const { shared } = sharedMessages();
  const messages = Array.from({ length: 20 }, () => new Uint8Array(MIB));
  const [quick, stopped] = [queueWith(shared, messages), queueWith(shared, messages)];
  /** Returns the number of polls until the reply. */
  const publish = (queues, atPoll = () => {}) => {
    const due = [];
    const channels = { receivers: () => queues.map((queue) => ({ messages: queue })) };
    const clock = { after: (_, run) => due.push(run) };
    let pollCount = 0;
    let isAnswered = false;
    const messaging = { channels, messages: shared };
    afterReceivers({ messaging, settings: { outputBytesMax: 64 * MIB }, clock }, {}, () => {
      isAnswered = true;
    });
    for (; !isAnswered && pollCount < 10_000; pollCount++) {
      atPoll();
      due.pop()();
    }
    return pollCount;
  };
  expect(publish([quick, stopped], () => quick.send(WILLING, MIB / 16))).toBe(319);
  expect(publish([quick, stopped])).toBe(0);
  expect(publish([stopped])).toBeWithin(200, 300);
  expect(publish([stopped])).toBe(0);
});

test("a typed subscription loses even a single message if memory is short, and a connection does not", () => {
  const { memory, shared } = sharedMessages(4 * MIB);
  const [old, recent] = [1000, 2000].map((stillSinceMs) => {
    const queue = queueWith(shared, []);
    queue.stillSinceMs = stillSinceMs;
    queue.add(new Uint8Array(3 * MIB));
    return queue;
  });
  const connection = queueWith(shared, [new Uint8Array(MIB)]);
  shared.dropStill(1500);
  expect([old.count, recent.count, connection.count]).toEqual([0, 1, 1]);
  shared.relieve();
  expect([recent.count, connection.count]).toEqual([0, 1]);
  expect(memory.countedBytes).toBeLessThan(2 * MIB);
});

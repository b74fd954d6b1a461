/** A commit whose answer is lost takes effect exactly once, whenever it reaches the node. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { SocketChannel } from "../../../src/client/transport/socket-channel.ts";
import { connect } from "../../../src/client.ts";
import { Dispatcher } from "../../../src/cluster/routing/dispatcher.ts";
import { open } from "../../../src/embedded.ts";
import { CommandType } from "../../../src/record/command-format.ts";

let host: Awaited<ReturnType<typeof open>>;
let nodes: string[];

beforeAll(async () => {
  // On a slow machine the largest commit would outlast its lease, and its function would rightly run again.
  host = await open({ path: ":memory:", shards: 4, requestTimeoutMs: 170_000 });
  nodes = [(await host.serve({ client: "127.0.0.1:0" })).client];
});
afterAll(() => host.close());

type Arrival = "before" | "with" | "after";

/** Reports the first commit as lost. It reaches the node before, together with or after the question about its outcome. */
function loseCommit(arrival: Arrival): Disposable {
  const { send } = SocketChannel.prototype;
  let deliver: ((then: () => void) => void) | null = null;
  const spy = spyOn(SocketChannel.prototype, "send").mockImplementation(function (this: SocketChannel, request, sink) {
    if (["commit", "submit"].includes(request.type) && deliver === null) {
      deliver = (then) => void send.call(this, request, { replied: then, lost: then });
      (arrival === "before" ? deliver : queueMicrotask)(() => sink.lost("cut", true));
      return 0;
    }
    if (request.type !== "settle" || arrival === "before") return send.call(this, request, sink);
    const delivered = Promise.withResolvers<void>();
    if (arrival === "with") deliver!(delivered.resolve);
    return send.call(this, request, {
      lost: sink.lost,
      replied(reply) {
        if (arrival === "after") deliver!(delivered.resolve);
        void delivered.promise.then(() => sink.replied(reply));
      },
    });
  });
  return { [Symbol.dispose]: () => spy.mockRestore() };
}

/** The question then falls between the locks of a commit and its decision. */
function delayDecisions(): Disposable {
  const { submit } = Dispatcher.prototype;
  const spy = spyOn(Dispatcher.prototype, "submit").mockImplementation(function (this: Dispatcher, work, ...rest) {
    if (work.kind === "write" && work.type === CommandType.decideCommit)
      setTimeout(() => submit.call(this, work, ...rest), 60);
    else submit.call(this, work, ...rest);
  });
  return { [Symbol.dispose]: () => spy.mockRestore() };
}

test.each([
  ["before", 1],
  ["with", 1],
  ["after", 1],
  ["before", 12],
  ["with", 12],
  ["after", 12],
] as const)("the commit arrives %s the question, %d keys", async (arrival, count) => {
  await using db = await connect({ nodes });
  using _ = loseCommit(arrival);
  using _slow = delayDecisions();
  const keys = Array.from({ length: count }, (_, i) => `${arrival}-${count}-${i}`);
  await db.transaction((tx) => Promise.all(keys.map((key) => tx.bucket("0").increment(key))));
  expect(await db.bucket("0").getMany(keys)).toEqual(keys.map(() => 1));
});

test("the largest transaction is found committed too", async () => {
  await using db = await connect({ nodes, timeoutMs: 170_000 });
  using _ = loseCommit("before");
  await db.transaction((tx) => tx.bucket("0").putMany(Array.from({ length: 10_000 }, (_, i) => [`k${i}`, tx.attempt])));
  expect(await db.bucket("0").getMany(["k0", "k9999"])).toEqual([1, 1]);
}, 180_000);

test("without sessions the outcome is reported as unknown", async () => {
  await using db = await connect({ nodes, exactlyOnce: false });
  using _ = loseCommit("before");
  const error = await db.transaction((tx) => tx.bucket("0").increment("n")).catch((cause) => cause);
  expect([error.code, error.retry, await db.bucket("0").get("n")]).toEqual(["UNKNOWN_OUTCOME", "unknown", 1]);
});

/**
 * A program with a top-level await, during which Bun continues after an uncaught error. In the middle of its work an assertion of
 * the database fails. It prints the results of its calls. Arguments: the directory, and the number of workers.
 */
import { assert } from "../../src/core/assert.ts";
import { PendingWrites } from "../../src/cluster/writes/pending-writes.ts";
import { open } from "../../src/embedded.ts";
import { RespClient } from "../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../src/client/target.ts";

const [path = "", workers = "0"] = process.argv.slice(2);
const REPLY_MS = 2_000;

/** `ok`, or the error. */
async function outcome(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "ok";
  } catch (cause) {
    return (cause as Error).message;
  }
}

const db = await open({ path, workers: Number(workers), timeoutMs: REPLY_MS });
await db.buckets.create("b");
const { client } = await db.serve({ client: "127.0.0.1:0" });
const far = await RespClient.connect({
  targets: parseTargets(client),
  connectTimeoutMs: REPLY_MS,
  replyTimeoutMs: REPLY_MS,
  protocol: 2,
  bucket: null,
  onPush: () => undefined,
});
const bucket = db.bucket<number>("b");
console.log("before:", await outcome(bucket.put("k", 1)), await outcome(far.command("SET", "far", "1")));

PendingWrites.prototype.committed = () => assert(false, "planted defect");
console.log("during:", await outcome(bucket.put("k", 2)));
console.log("put:", await outcome(bucket.put("k", 3)));
console.log("get:", await outcome(bucket.get("k")));
console.log("getSync:", await outcome(Promise.try(() => bucket.getSync("k"))));
console.log("far:", await outcome(far.command("GET", "far")));
console.log("close:", await outcome(db.close()));
process.exit(0);

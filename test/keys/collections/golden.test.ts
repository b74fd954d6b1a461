/**
 * Replicas of different releases apply the same commands, so pages and replies must never change. The digests are those
 * of release 0.9.0. A change that needs other digests also needs a new feature.
 */
import { expect, test } from "bun:test";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { Random } from "../../../src/core/random.ts";
import { runCall } from "../../../src/keys/collections/commands.ts";
import { encodeReply, replyBytes, storedReply } from "../../../src/record/collections/reply-format.ts";
import { ReplyShape, writeResult } from "../../../src/server/command-api/reply-shape.ts";
import { RespWriter } from "../../../src/wire/resp-writer.ts";
import { newStore, ROWS } from "./memory-store.ts";
import { variedCommand } from "./varied-commands.ts";

const POOL = { take: (byteCount: number) => new Uint8Array(byteCount), give() {} };

function digestsOf(seed: number, commandCount: number) {
  const random = new Random(seed);
  const store = newStore();
  const digests = { pages: 0, sent: 0, kept: 0, sizes: 0, resp2: 0, resp3: 0 };
  const add = (name: string, bytes: Uint8Array | string) => (digests[name] = Bun.hash.crc32(bytes, digests[name]));
  const { change } = store;
  store.change = (key, value, expiryMs, events) => {
    add("pages", value?.head ?? "");
    for (const [number, page] of value?.pages ?? []) add("pages", `${number} ${page && Bun.hash.crc32(page)}`);
    change(key, value, expiryMs, events);
  };
  for (let i = 0; i < commandCount; i++) {
    const args = variedCommand(random, true);
    store.clockMs += random.below(2);
    const result = runCall(store, { row: ROWS.get(args[0]), args });
    for (const version of [2, 3]) {
      const writer = Object.assign(new RespWriter(POOL), { version });
      writeResult(writer, ReplyShape.plain, result, 0);
      add(`resp${version}`, writer.bytes.subarray(0, writer.length));
    }
    if (result.kind !== "reply") continue;
    add("sizes", `${replyBytes(result.reply)} `);
    for (const [name, reply] of Object.entries({ sent: result.reply, kept: storedReply(result.reply) })) {
      const writer = new ByteWriter();
      encodeReply(reply, writer);
      add(name, writer.bytes.subarray(0, writer.length));
    }
  }
  return digests;
}

test("pages, replies, their sizes and their copies in sessions are those of release 0.9.0", () => {
  expect(digestsOf(1, 6_000)).toEqual({
    pages: 753449189,
    sent: 2752341123,
    kept: 2024052497,
    sizes: 2689657186,
    resp2: 895617770,
    resp3: 247693902,
  });
});

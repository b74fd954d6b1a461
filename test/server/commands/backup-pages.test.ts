/** A backup asks for one page in each round trip, so the pages follow the speed of its link. */
import { expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { ReplyReader } from "../../../src/cli/resp/reply-reader.ts";
import { encodeRequest } from "../../../src/cli/resp/request.ts";
import { decodePage, decodeRows } from "../../../src/core/reports/backup-row-format.ts";
import { open } from "../../../src/embedded.ts";
import { RealClock } from "../../../src/env/real-clock.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";

/** Four rows fill the shortest page. */
const VALUE = "v".repeat(64 * 1024);

test("pages grow to 2 MiB on a long link, shrink on a full one, and stay short on a near one", async () => {
  await using db = await open({ path: ":memory:", shards: 1, workers: 0, logLevel: "silent" });
  const port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
  await Promise.all(Array.from({ length: 110 }, (_, i) => db.bucket("0").put(`key${i}`, VALUE)));
  using peer = new RespPeer(port);
  const [, , , bucket] = (await peer.ask("BUCKET INFO 0")).split(" ");
  const request = ["BACKUP", "READ", await peer.ask("BACKUP PIN 60000"), "-", "0", bucket];

  using stack = new DisposableStack();
  const socket = stack.adopt(connect(port, "127.0.0.1"), (opened) => void opened.destroy());
  const reader = new ReplyReader();
  socket.on("data", (bytes) => reader.push(new Uint8Array(bytes), (reply) => socket.emit("page", reply.bytes.slice())));
  let nowMs = new RealClock().monotonicMs();
  stack.use(spyOn(RealClock.prototype, "monotonicMs").mockImplementation(() => nowMs));

  /** Begins a walk, and returns the number of rows in each page. */
  async function walk(roundTripsMs: readonly number[]): Promise<number[]> {
    const rowCounts = [];
    let place = [];
    for (const ms of roundTripsMs) {
      socket.write(encodeRequest([...request, ...place]));
      const { rows, next } = decodePage((await once(socket, "page"))[0]);
      rowCounts.push(decodeRows(rows, "a page").length);
      place = [next.key, String(next.beforeMs)];
      nowMs += ms;
    }
    return rowCounts;
  }
  expect(await walk([20, 20, 20, 20, 100, 20])).toEqual([4, 8, 16, 32, 32, 16]);
  expect(await walk([1, 1, 1])).toEqual([4, 4, 4]);
});

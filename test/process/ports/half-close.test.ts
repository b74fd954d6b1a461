/** Clients that send everything, close their sending side and then read, as `nc -N` does, against a real cluster. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { command } from "../../server/started-port.ts";
import { WritingClient } from "../../server/writing-client.ts";
import { TestCluster } from "../test-cluster.ts";

const TEST_MS_MAX = 120_000;
const VALUE = "v".repeat(10_000);
const COUNT = 1_000;

let cluster: TestCluster;

beforeAll(async () => {
  // All writes are sent at once, so on a loaded machine the last ones wait longer than a request may by default.
  const flags = ["--compactors", "0", "--request-timeout-ms", "60000"];
  cluster = await TestCluster.start({ nodes: 3, shards: 1, workers: 0, flags });
}, TEST_MS_MAX);

afterAll(() => cluster.stop(), TEST_MS_MAX);

test(
  "writes that wait for a majority, a transaction and large answers: all are carried out and answered, through every node",
  async () => {
    for (const [node, port] of cluster.clientPorts.entries()) {
      const client = await WritingClient.open(port);
      const sets = Array.from({ length: COUNT }, (_, i) => command("SET", `n${node}:${i}`, VALUE));
      const transaction = [command("MULTI"), command("INCR", "count"), command("STRLEN", "n0:0"), command("EXEC")];
      const gets = Array.from({ length: COUNT }, (_, i) => command("GET", `n${node}:${i}`));
      await client.writeAll(Buffer.concat([...sets, ...transaction, ...gets]));
      client.endWriting();
      const answers = await client.read();
      const expected = Buffer.concat([
        utf8("+OK\r\n".repeat(COUNT)),
        utf8(`+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:${node + 1}\r\n:${VALUE.length}\r\n`),
        utf8(`$${VALUE.length}\r\n${VALUE}\r\n`.repeat(COUNT)),
      ]);
      expect(answers.length).toBe(expected.length);
      expect(answers.equals(expected)).toBe(true);
    }
  },
  TEST_MS_MAX,
);

import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { type Reply, replyText } from "../../../src/cli/resp/reply.ts";
import { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { FakeServer } from "../fake-server.ts";
import { temporaryDirectory } from "../run-main.ts";

/** An address that refuses connections: the port was free a moment ago. */
async function deadAddress(): Promise<string> {
  const server = await FakeServer.start();
  await server.stop();
  return server.address;
}

function connect(addresses: readonly string[], bucket: string | null = null) {
  return RespClient.connect({
    targets: parseTargets(addresses.join(",")),
    connectTimeoutMs: 60_000,
    replyTimeoutMs: 60_000,
    protocol: 3,
    bucket,
    onPush: () => undefined,
  });
}

describe("the client", () => {
  test("answers requests issued together in their order", async () => {
    await using server = await FakeServer.start();
    const client = await connect([server.address]);
    const requests: Promise<Reply>[] = [];
    for (let i = 0; i < 500; i++)
      requests.push(client.command("SET", `k${i}`, `v${i}`), client.command("GET", `k${i}`));
    const replies = await Promise.all(requests);
    for (let i = 0; i < 500; i++) expect(replyText(replies[2 * i + 1] ?? { kind: "null" })).toBe(`v${i}`);
    client.close();
  });

  test("goes to the first target that can be reached", async () => {
    await using server = await FakeServer.start();
    const client = await connect([await deadAddress(), server.address]);
    expect(replyText(await client.command("PING"))).toBe("PONG");
    expect(client.target?.address).toBe(server.address);
    client.close();
  });

  test("says which targets it has tried when none can be reached", async () => {
    const address = await deadAddress();
    await expect(connect([address])).rejects.toMatchObject({ code: "UNAVAILABLE" });
    await expect(connect([address])).rejects.toThrow(address);
  });

  test("reports a request as unknown when its connection is lost, and connects again to the next target", async () => {
    await using first = await FakeServer.start();
    await using second = await FakeServer.start();
    const client = await connect([first.address, second.address], "cities");
    first.behave = (args) => (args[0] === "SET" ? "hangUp" : "normal");
    await expect(client.command("SET", "a", "1")).rejects.toMatchObject({ code: "UNKNOWN_OUTCOME", retry: "unknown" });
    expect(replyText(await client.command("SET", "a", "2"))).toBe("OK");
    expect(client.target?.address).toBe(second.address);
    expect(second.values("cities").get("a")).toBe("2");
    client.close();
  });

  test("gives up a server that is silent", async () => {
    await using server = await FakeServer.start();
    // RESP2 has no handshake, which could pass the short limit on a slow machine.
    const client = await RespClient.connect({
      targets: parseTargets(server.address),
      protocol: 2,
      replyTimeoutMs: 100,
    });
    server.behave = () => "silent";
    await expect(client.command("GET", "a")).rejects.toMatchObject({ code: "UNKNOWN_OUTCOME" });
    client.close();
  });

  test("tells what the server says when it refuses the bucket", async () => {
    await using server = await FakeServer.start();
    server.behave = (args) => (args[0] === "USE" ? "-ERR no such bucket\r\n" : "normal");
    await expect(connect([server.address], "nowhere")).rejects.toThrow("no such bucket");
  });

  test.each(["localhost", "host:", ":1", "a:0", "a:65536", "a:1,,b:2"])("%j is not a list of targets", (text) => {
    expect(() => parseTargets(text)).toThrow("is not host:port");
  });

  const node = Bun.which("node");
  test.skipIf(node === null)("runs on Node as well", async () => {
    await using server = await FakeServer.start();
    using directory = temporaryDirectory();
    const entry = join(directory.path, "entry.ts");
    const source = join(import.meta.dir, "../../../src");
    await Bun.write(
      entry,
      `import { RespClient } from ${JSON.stringify(`${source}/cli/resp/resp-client.ts`)};
       import { parseTargets } from ${JSON.stringify(`${source}/client/target.ts`)};
       const client = await RespClient.connect({ targets: parseTargets(process.argv[2]), connectTimeoutMs: 60000,
         replyTimeoutMs: 60000, protocol: 3, bucket: "b", onPush() {} });
       await client.command("SET", "k", "from node");
       console.log(new TextDecoder().decode((await client.command("GET", "k")).bytes));
       client.close();`,
    );
    const built = await Bun.build({ entrypoints: [entry], target: "node", outdir: directory.path, naming: "out.mjs" });
    expect(built.success).toBe(true);
    const child = Bun.spawn([node ?? "node", join(directory.path, "out.mjs"), server.address], { stderr: "inherit" });
    expect(await new Response(child.stdout).text()).toBe("from node\n");
    expect(await child.exited).toBe(0);
    expect(server.values("b").get("k")).toBe("from node");
  });
});

/** A proxy for the binary protocol that changes the requests of a client and the replies of a node. */
import { connect, createServer, type Socket } from "node:net";
import { crc32Range } from "../../src/core/bytes/crc32.ts";
import { BINARY_MAGIC, BinaryFrameReader } from "../../src/wire/binary-format.ts";
import { decodeReply } from "../../src/wire/binary-reply-format.ts";
import { decodeRequest } from "../../src/wire/binary-request-format.ts";
import { PackReader } from "../../src/wire/message-pack.ts";
import { frameOf } from "../wire/binary-vectors.ts";

export const documentReply = (document) => ({ type: "document", json: Buffer.from(JSON.stringify(document)) });

export async function lyingProxy(target: string) {
  const sockets = new Set<Socket>();
  const proxy = {
    address: "",
    /** The types of all requests so far. */
    requests: [] as string[],
    request: (request) => request,
    /** May return a promise, or null to cut the connection instead. */
    reply: (reply, _request) => reply,
    /** Changes the heads and proofs of the node. */
    lie(change) {
      proxy.reply = (reply) =>
        reply.type === "document" ? documentReply(change(JSON.parse(Buffer.from(reply.json).toString()))) : reply;
    },
    cut() {
      for (const socket of sockets) socket.destroy();
    },
    [Symbol.dispose]() {
      server.close();
      proxy.cut();
    },
  };
  const server = createServer((client) => {
    const node = connect(Number(target.split(":")[1]), "127.0.0.1");
    const asked = new Map();
    for (const socket of [client, node]) {
      sockets.add(socket.setNoDelay());
      socket.on("error", () => socket.destroy()).on("close", () => [client, node].map((one) => one.destroy()));
    }
    node.write(BINARY_MAGIC);
    onFrames(client, BINARY_MAGIC.length, (id, type, body) => {
      const request = decodeRequest(type, body, 1000);
      asked.set(id, request);
      proxy.requests.push(request.type);
      node.write(frameOf(id, proxy.request(request), true));
    });
    onFrames(node, 0, async (id, type, body) => {
      const given = decodeReply(type, body);
      // The client must not find the way around the proxy.
      for (const member of given.topology?.members ?? []) member.clientAddress = proxy.address;
      const reply = await proxy.reply(given, asked.get(id));
      if (reply === null) client.destroy();
      else client.write(frameOf(id, reply, false));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  proxy.address = `127.0.0.1:${server.address().port}`;
  return proxy;
}

function onFrames(socket: Socket, skippedBytes: number, take): void {
  const frames = new BinaryFrameReader(crc32Range);
  frames.frameBytesMax = 1 << 26;
  let skipped = skippedBytes;
  socket.on("data", (chunk: Buffer) => {
    frames.feed(chunk.subarray(skipped));
    skipped = 0;
    for (let frame = frames.next(); frame !== null; frame = frames.next())
      take(frame.requestId, frame.type, new PackReader().over(frame.body));
  });
}

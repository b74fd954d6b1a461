/** The core is a whole database: these nodes, their shards and their ports are built with empty lists of modules. */
import { expect, test } from "bun:test";
import { text, utf8 } from "../../src/core/bytes/bytes.ts";
import { MemoryNetwork } from "../../src/env/network/memory-network.ts";
import { ClientPort } from "../../src/server/client-port.ts";
import { SimulatedCluster } from "../cluster/simulated-cluster.ts";
import { fakeAccess } from "../server/fake-access.ts";
import { NO_CONTROL, SETTINGS } from "../server/started-port.ts";

const NO_MODULES = { commands: [], ofBucket: [], handlers: {} };
const END = "$3\r\nend\r\n";

/** Opens a client port on a node. The result sends commands, and returns the lines of their replies as words. */
function connect(cluster, name) {
  const node = cluster.nodes[name].running;
  const { clock, log } = node.environment;
  const network = new MemoryNetwork(clock);
  const { access } = fakeAccess();
  const host = { coordinator: node.coordinator, network, clock, log, access, control: NO_CONTROL };
  const port = new ClientPort(host, SETTINGS, NO_MODULES);
  node.onTurnEnd(() => port.turnEnded());
  port.listen("127.0.0.1:1");
  let socket = null;
  let received = "";
  network.dial("127.0.0.1:1", (opened) => {
    socket = opened;
    return { onData: (bytes) => (received += text(bytes)), onDrain() {}, onClose() {} };
  });
  cluster.until(() => socket !== null);
  return (...lines) => {
    const commands = [...lines, "ECHO end"].map((line) => line.split(" "));
    const frames = commands.map(
      (words) => `*${words.length}\r\n${words.map((w) => `$${w.length}\r\n${w}\r\n`).join("")}`,
    );
    const bytes = utf8(frames.join(""));
    received = "";
    socket.write(bytes, 0, bytes.length);
    cluster.until(() => received.endsWith(END));
    return received.slice(0, -END.length).replaceAll("\r\n", " ").trim();
  };
}

test("strings, collections and transactions over shards work, and outlive a leader", () => {
  const cluster = new SimulatedCluster(3, { hasModules: false });
  const leader = cluster.running.find(({ lanes }) => lanes[0].group.accepting);
  const ask = connect(cluster, cluster.running.find((node) => node !== leader).name);
  const keys = [..."abcdefgi"];
  expect(ask("SET s 1", "INCR s", "APPEND s x")).toBe("+OK :2 :2");
  expect(ask("HSET h f v", "RPUSH l x y", "ZADD z 1 m")).toBe(":1 :2 :1");
  expect(ask("MULTI", ...keys.map((key) => `INCRBY ${key} 7`), "EXEC")).toEndWith(`*8${" :7".repeat(8)}`);

  leader.kill();
  cluster.settle();
  expect(ask("GET s", "HGET h f", "LPOP l", "ZCARD z")).toBe("$2 2x $1 v $1 x :1");
  expect(ask("MULTI", ...keys.map((key) => `INCR ${key}`), "EXEC")).toEndWith(`*8${" :8".repeat(8)}`);
});

test("what needs a module is refused, and the node goes on", () => {
  const ask = connect(new SimulatedCluster(1, { hasModules: false, replicationFactor: 1 }), "n1");
  expect(ask("EVAL return 0")).toStartWith("-ERR unknown command");
  expect(ask("FT._LIST")).toStartWith("-ERR unknown command");
  expect(ask("SORT l BY w*")).toBe("-ERR this node was built without scripts");
  expect(ask("BUCKET CREATE q CONSISTENCY quorum")).toEndWith("this node was built without quorum buckets");
  expect(ask("SET s 1")).toBe("+OK");
});

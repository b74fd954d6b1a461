/**
 * Compares the binary protocol with Redis's on one node.
 *
 *   bun bench/ports/binary.ts [host:port] [seconds]        without an address it starts a node
 */
import { connectLoad, LOADS, type Load } from "../support/prepared-loads.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { median, takeTurns } from "../support/turns.ts";

/** Returns the requests per second. */
async function runLoad(address: string, load: Load, depth: number, seconds: number): Promise<number> {
  const connections = await connectLoad(address, load, depth);
  const until = performance.now() + seconds * 1000;
  let answered = 0;
  await Promise.all(
    connections.map(async (opened) => {
      using connection = opened;
      for (; performance.now() < until; answered += depth) await connection.round();
    }),
  );
  return answered / seconds;
}

const [given, seconds = "2"] = process.argv.slice(2);
using node = given ? null : await startNodes();
const address = node?.cluster.targets ?? given!;
const print = printTable("request".padEnd(10), "deep", "ops/s");
for (const depth of [1, 16]) {
  const rates = await takeTurns(LOADS, 3, (load) => runLoad(address, load, depth, Number(seconds)));
  for (const [i, { name }] of LOADS.entries()) print(name, depth, median(rates[i]!));
}

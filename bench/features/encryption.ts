/**
 * An encrypted node beside a plain one, under redis-benchmark. The figures are medians of alternating rounds.
 *
 *   bun bench/features/encryption.ts [--rounds 5] [--requests 200000] [--depth 16]
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { newKeyText } from "../../src/cli/security/encryption.ts";
import { scratchDirectory, untilIdle } from "../support/processes.ts";
import { redisBenchmark } from "../support/redis-benchmark.ts";
import { startNodes } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    requests: { type: "string", default: "200000" },
    depth: { type: "string", default: "16" },
  },
});
using scratch = scratchDirectory();
writeFileSync(`${scratch.path}/key`, newKeyText());
// Without the row cache, a read of a flushed key reaches the tables.
const flags = ["--row-cache-bytes", "0"];
using plain = await startNodes({ flags });
using encrypted = await startNodes({ flags: [...flags, "--encryption-key-file", `${scratch.path}/key`] });
const servers = [plain, encrypted];
const printRow = printTable("per second          ", "plain", "encrypted", "ratio", "plain µs", "encrypted µs");

async function compare(name: string, command: string): Promise<void> {
  const load = { command, requests: Number(values.requests), depth: Number(values.depth) };
  await untilIdle(servers.flatMap(({ pids }) => pids));
  const samples = await takeTurns(servers, 1 + Number(values.rounds), (server) => redisBenchmark(server, load));
  const [without, withKey] = samples.map((all) => medians(all.slice(1)));
  printRow(name, without!.rate, withKey!.rate, withKey!.rate / without!.rate, without!.micros, withKey!.micros);
}

for (const server of servers) await redisBenchmark(server, { command: "set", requests: 300_000, depth: 64 });
await compare("GET from memory", "get");
for (const server of servers) await server.command(["FLUSH"]);
await compare("GET from tables", "get");
await compare("SET", "set");

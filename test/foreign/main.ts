/**
 * Runs the suites of foreign clients, one after the other, and prints a line for each result. It fails if a suite fails
 * or lacks a program. The suites install their libraries, so they need the package registries of their languages.
 *
 *   bun test/foreign/main.ts [job-queues|sentinels|cluster|grpc …]
 */
import { join } from "node:path";
import { cleanedUp } from "../../bench/support/processes.ts";

interface Suite {
  readonly file: string;
  readonly programs: readonly string[];
}

const SUITES: Readonly<Record<string, Suite>> = {
  "job-queues": { file: "job-queues/main.ts", programs: ["python3", "ruby", "sidekiq"] },
  sentinels: { file: "sentinel-clients/main.ts", programs: ["python3", "go", "java", "mvn"] },
  cluster: { file: "cluster-clients/main.ts", programs: ["python3", "go"] },
  grpc: { file: "grpc-clients.ts", programs: ["python3", "go"] },
};

/** Returns the reason of a failure, or null. */
async function failureOf({ file, programs }: Suite): Promise<string | null> {
  const missing = programs.filter((program) => Bun.which(program) === null);
  if (missing.length > 0) return `not installed: ${missing.join(", ")}`;
  const child = Bun.spawn([process.execPath, join(import.meta.dir, file)], { stdout: "inherit", stderr: "inherit" });
  using _ = cleanedUp(() => child.kill());
  const code = await child.exited;
  return code === 0 ? null : `ended with ${child.signalCode ?? code}`;
}

const known = Object.keys(SUITES);
const chosen = process.argv.length > 2 ? [...new Set(process.argv.slice(2))] : known;
const unknown = chosen.find((name) => !known.includes(name));
if (unknown !== undefined) {
  console.error(`There is no suite "${unknown}". The suites are: ${known.join(", ")}.`);
  process.exit(2);
}

const results: string[] = [];
for (const name of chosen) {
  console.log(`== ${name}`);
  const beganMs = performance.now();
  const failure = await failureOf(SUITES[name]);
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  results.push(failure === null ? `${name}: passed in ${seconds} s` : `${name}: FAILED after ${seconds} s, ${failure}`);
  if (failure !== null) process.exitCode = 1;
}
console.log(`\n${results.join("\n")}`);

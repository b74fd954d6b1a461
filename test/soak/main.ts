/** `bun run soak`: reads the options and finds the earlier build. docs/internals/soak.md describes the soak. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { isInHistory, PREVIOUS_RELEASE, unpackBuild } from "../process/old-build.ts";
import { MAIN } from "../process/test-cluster.ts";
import { soak } from "./soak.ts";

const USAGE = "usage: bun run soak [--minutes 30] [--seed N] [--rate 30] [--from COMMIT_OR_CHECKOUT]";
/** In these namespaces, any user may mount a tmpfs that only the soak's processes see. */
const NAMESPACES = ["--user", "--map-root-user", "--mount"];

function refuse(why: string): never {
  console.error(`${why}\n${USAGE}`);
  process.exit(2);
}

function readOptions() {
  const text = { type: "string" } as const;
  try {
    return parseArgs({ options: { minutes: text, seed: text, rate: text, from: text } }).values;
  } catch (cause) {
    return refuse((cause as Error).message);
  }
}

const values = readOptions();
const minutes = Number(values.minutes ?? 30);
const rate = Number(values.rate ?? 30);
const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31));
if (!(minutes > 0 && Number.isFinite(minutes))) refuse("--minutes must be a number above 0");
if (!(rate >= 5)) refuse("--rate must be at least 5");
if (!(Number.isInteger(seed) && seed >= 0 && seed < 2 ** 31)) refuse("--seed must be an integer from 0 to 2147483647");
if (process.platform !== "linux") refuse("the soak needs Linux");

const from = values.from ?? PREVIOUS_RELEASE;
const checkout = resolve(join(from, "src/main.ts"));
const isCommit = !existsSync(checkout) && isInHistory(from);
if (values.from !== undefined && !isCommit && !existsSync(checkout)) refuse(`${from} is no commit and no checkout`);

const unshare = Bun.which("unshare");
if (process.getuid?.() !== 0 && unshare !== null) {
  const isAllowed = Bun.spawnSync([unshare, ...NAMESPACES, "true"]).exitCode === 0;
  if (isAllowed) process.execve?.(unshare, [unshare, ...NAMESPACES, ...process.argv], process.env);
}

const build = isCommit ? unpackBuild(from) : null;
const main = build?.main ?? (existsSync(checkout) ? checkout : MAIN);
if (!isCommit && !existsSync(checkout)) console.log(`${from} is not in the history of this checkout.`);
console.log(main === MAIN ? "The nodes get a rolling restart, and no upgrade." : `The nodes start as ${from}.`);

// The nodes then skip their warm-up, which would be much of the work of a soak with many restarts.
process.env["NODE_ENV"] = "test";
const interruption = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interruption.abort());
const options = { minutes, seed, rate, from: main, print: console.log, signal: interruption.signal };
const violations = await soak(options).finally(() => build?.[Symbol.dispose]());
if (violations.length === 0) console.log("The soak is clean.");
process.exit(violations.length === 0 ? 0 : 1);

/** `bun run test:sdk [language…] [--only PATTERN]`: judges the drivers by the contract that README.md describes. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { blocksIn } from "../../test/docs/pages.ts";
import { type Language, run } from "./language.ts";
import { parse, Runner, type Step } from "./runner.ts";
import { type Call, SCENARIOS, type Scenario } from "./scenarios.ts";
import { PATIENT_MS, Stage } from "./stage.ts";

interface Driver {
  readonly name: string;
  readonly language: Language;
  readonly project: string;
  readonly runner: Runner;
}

const { values: flags, positionals } = parseArgs({ options: { only: { type: "string" } }, allowPositionals: true });
const only = new RegExp(flags.only ?? "");
const counts = { pass: 0, skip: 0, fail: 0 };

const filesIn = (folder: string): string[] => readdirSync(join(import.meta.dir, folder)).sort();
const dataOf = (...path: string[]) => parse(readFileSync(join(import.meta.dir, ...path), "utf8"));

async function judge(name: string, body: () => Promise<unknown>): Promise<void> {
  const start = performance.now();
  try {
    await body();
    counts.pass += 1;
    console.log(`(pass) ${name} [${Math.round(performance.now() - start)}ms]`);
  } catch (cause) {
    counts.fail += 1;
    // The reason comes first, as with `bun test`, because the summary of `.ci/run` repeats the lines before "(fail)".
    console.log(`${String(cause instanceof Error ? cause.message : cause).replace(/^/gm, "    ")}\n(fail) ${name}`);
  }
}

async function test(name: string, body: () => Promise<unknown>): Promise<void> {
  if (only.test(name)) await judge(name, body);
}

async function install(name: string, directory: string): Promise<Driver[]> {
  const { language }: { language: Language } = await import(`./languages/${name}.ts`);
  const missing = language.tools.filter((tool) => Bun.which(tool) === null);
  if (missing.length > 0 && positionals.length === 0) {
    counts.skip += 1;
    console.log(`(skip) ${name} needs ${missing.join(" and ")}`);
    return [];
  }
  const project = join(directory, name);
  mkdirSync(project);
  const drivers: Driver[] = [];
  await judge(`${name} > installs into an empty project`, async () => {
    drivers.push({ name, language, project, runner: new Runner(await language.install(project)) });
  });
  return drivers;
}

function scenarioOf(file: string, { name, settings, except, steps }): Scenario {
  const run = async (call: Call) => {
    for (const { op, ...fields } of steps) await (op === "sleep" ? Bun.sleep(fields.ms) : call(op, fields));
  };
  return { name: `${basename(file, ".json")}: ${name}`, settings, except, run };
}

/** Connects the client "main". The function that it returns fills in that client and the bucket. */
async function callsOf({ runner }: Driver, stage: Stage, bucket: string): Promise<Call> {
  const variables = new Map([...stage.variables, ["$bucket", bucket], ["$other", `${bucket}-other`]]);
  const filled = (step: Step): Step => ({
    ...{ client: "main", bucket, ...step },
    ...(step.op === "transaction" && { steps: (step.steps as Step[]).map(filled) }),
    ...(step.interfere !== undefined && { interfere: filled(step.interfere as Step) }),
  });
  const call: Call = (op, fields) => runner.expect(filled({ op, ...fields }), variables);
  await call("connect", { nodes: "$nodes", trust: "$trust", timeoutMs: PATIENT_MS });
  return call;
}

function play(driver: Driver, stage: Stage, { name, settings, run }: Scenario): Promise<void> {
  return test(`${driver.name} > ${name}`, async () => {
    const bucket = await stage.newBucket(settings);
    const call = await callsOf(driver, stage, bucket);
    let isClosed = false;
    const tracked: Call = (op, fields) => {
      if (fields?.client === undefined) isClosed = op === "close";
      return call(op, fields);
    };
    try {
      await run(tracked, stage, bucket);
      if (!isClosed) await call("close");
    } catch (cause) {
      // The next test gets a runner without the clients and watches of this one.
      await driver.runner.stop();
      throw cause;
    }
  });
}

/** One language writes the values and the tuples, and each language reads them. */
async function exchange(writer: Driver, readers: readonly Driver[], stage: Stage): Promise<void> {
  const { values, integers, tuples } = dataOf("exchange.json");
  const bucket = await stage.newBucket();
  const write = await callsOf(writer, stage, bucket);
  for (const [i, value] of [...values, ...integers].entries()) await write("put", { key: `v${i}`, value });
  for (const [key] of tuples.toReversed()) await write("put", { key, value: 0 });
  await write("close");
  for (const reader of readers) {
    const read = await callsOf(reader, stage, bucket);
    const isExact = writer.language.hasExactIntegers && reader.language.hasExactIntegers;
    for (const [i, value] of [...values, ...(isExact ? integers : integers.map(Number))].entries())
      await read("get", { key: `v${i}`, reader: reader.name, ok: { value } });
    await read("scan", { end: "v", keys: "bytes", ok: tuples.map(([, hex]) => ({ key: { hex } })) });
    await read("scan", { end: "v", keys: "tuple", reader: reader.name, ok: tuples.map(([key]) => ({ key })) });
    await read("close");
  }
}

async function runExamples({ name, language: { readme }, project }: Driver, stage: Stage): Promise<void> {
  if (readme === undefined) return;
  await test(`${name} > the examples of the README run`, async () => {
    const examples = blocksIn(readme.path, readme.fence);
    if (examples.length === 0) throw new Error(`${readme.path} has no examples`);
    await stage.clear();
    for (const [i, code] of examples.entries())
      await run(await readme.example(code.replaceAll("127.0.0.1:9001", stage.nodes[0]!), project, i + 1));
  });
}

async function runChecks({ name, language, project }: Driver): Promise<void> {
  for (const [check, command] of Object.entries(language.checks(project)))
    await test(`${name} > ${check}`, () => run(command));
}

/** The kills mostly wait for elections, so each driver takes its turn while the others are still being compiled. */
async function installAndKill(names: readonly string[], directory: string, drivers: Driver[]): Promise<void> {
  await using stage = new Stage();
  let turn = stage.startCluster();
  await Promise.all([
    turn,
    ...names.map(async (name) => {
      for (const driver of await install(name, directory)) {
        drivers.push(driver);
        turn = turn.then(async () => {
          for (const scenario of SCENARIOS) if (scenario.kills) await play(driver, stage, scenario);
        });
        await Promise.all([turn, runChecks(driver)]);
      }
    }),
  ]);
}

async function judgeAll(names: readonly string[], directory: string): Promise<void> {
  const drivers: Driver[] = [];
  try {
    await installAndKill(names, directory, drivers);
    // The leaders of a new cluster are spread over its nodes, which the test of routing needs.
    await using stage = new Stage();
    await stage.startCluster();
    await stage.startSecure(directory);
    const cases = filesIn("cases").flatMap((file) => dataOf("cases", file).map((one) => scenarioOf(file, one)));
    const calm = [...cases, ...SCENARIOS.filter(({ kills }) => !kills)];
    await Promise.all(
      drivers.map(async (driver) => {
        for (const scenario of calm) if (!scenario.except?.includes(driver.name)) await play(driver, stage, scenario);
      }),
    );
    for (const driver of drivers) {
      await test(`${driver.name} > every language reads its values and tuples`, () => exchange(driver, drivers, stage));
      await runExamples(driver, stage);
    }
  } finally {
    for (const { runner } of drivers) await runner.stop();
  }
}

const known = filesIn("languages").map((file) => basename(file, ".ts"));
const unknown = positionals.find((name) => !known.includes(name));
if (unknown !== undefined) {
  console.error(`There is no language "${unknown}". The languages are ${known.join(", ")}.`);
  process.exit(2);
}
// The nodes then skip their warm-up, as they do under `bun test`.
process.env["NODE_ENV"] = "test";
const directory = mkdtempSync(join(tmpdir(), "edb-sdk-"));
try {
  await judgeAll(positionals.length > 0 ? [...new Set(positionals)] : known, directory);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
console.log(`\n ${counts.pass} pass\n ${counts.skip} skip\n ${counts.fail} fail`);
process.exit(counts.fail === 0 ? 0 : 1);

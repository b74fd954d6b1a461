/** The example for Better Auth, in a project that has the packed package and the versions of better-auth/bun.lock. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { follow } from "../cli/cluster/followed-cluster.ts";
import { TIMEOUT_OPTION } from "../default-timeout.ts";
import { blocksIn } from "../docs/pages.ts";
import { TestCluster } from "../process/test-cluster.ts";
import {
  linkDependencies,
  pack,
  removeProjects,
  ROOT,
  run,
  succeed,
  temporaryProject,
  unpack,
} from "./installed-project.ts";

const BUN = process.execPath;
const ENVIRONMENT = {
  BETTER_AUTH_TELEMETRY: "0",
  BETTER_AUTH_SECRET: "6kq0Zr1vXw8Lh3TnB5yCd9MfJ2sGa7Pe",
  ENVELOPEDB: "",
  PORT: "0",
};
/** Those of the official suites, and one of errors. */
const TEST_COUNT = 469;

let installed;
let folder;

beforeAll(() => {
  const project = temporaryProject();
  unpack(pack(ROOT, temporaryProject()), project, "envelopedb");
  linkDependencies(project);
  installed = join(project, "node_modules/envelopedb");
  folder = join(project, "application");
  for (const from of [join(import.meta.dir, "better-auth"), join(installed, "examples/better-auth")])
    cpSync(from, folder, { recursive: true });
  succeed([BUN, "install", "--frozen-lockfile", "--ignore-scripts"], folder);
});

afterAll(removeProjects, 120_000);

async function expectSuitesToPass(nodes) {
  const command = [BUN, "--bun", "vitest", "run", "--silent", "--reporter=json", "--outputFile=report.json"];
  const env = { ...process.env, ...ENVIRONMENT, ENVELOPEDB: nodes };
  const code = await Bun.spawn(command, { cwd: folder, env, stdout: "ignore", stderr: "inherit" }).exited;
  const { numPassedTests, testResults } = JSON.parse(readFileSync(join(folder, "report.json"), "utf8"));
  const [{ message, assertionResults }] = testResults;
  const others = assertionResults.filter(({ status }) => status !== "passed");
  expect([message, ...others.slice(0, 5).map(({ title, failureMessages }) => `${title}: ${failureMessages}`)]).toEqual([
    "",
  ]);
  expect({ code, numPassedTests }).toEqual({ code: 0, numPassedTests: TEST_COUNT });
}

test("the official suites pass on an embedded database", () => expectSuitesToPass(""), 900_000);

test("the official suites pass on three nodes", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0, program: join(installed, "src/main.ts") });
  try {
    await expectSuitesToPass(cluster.targets);
  } finally {
    await cluster.stop();
  }
}, 900_000);

test("a sign-in reads as few rows with 50,000 users as with 1,000", () => {
  const [few, many] = JSON.parse(succeed([BUN, "sign-in-reads.ts"], folder, ENVIRONMENT));
  expect(many.scan).toBeGreaterThanOrEqual(50_000);
  expect(many.signIn).toBe(few.signIn);
  expect(few.signIn).toBeLessThan(20);
});

test("references, duplicates and hooks work as with SQL", () => {
  const { code, errors } = run([BUN, "test", TIMEOUT_OPTION, "./references.suite.ts"], folder, ENVIRONMENT);
  expect({ code, errors }).toMatchObject({ code: 0, errors: expect.not.stringContaining("EnvelopeDB") });
});

test("the server signs up one of ten users with the same address, who can then sign in", async () => {
  await using server = Bun.spawn([BUN, "server.ts"], {
    cwd: folder,
    env: { ...process.env, ...ENVIRONMENT },
    stderr: "ignore",
  });
  const [, url] = await follow(server.stdout).until(/Listening on (\S+)\n/);
  const post = (action, password) =>
    fetch(`${url}api/auth/${action}/email`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ name: "Ann", email: "ann@example.com", password }),
    });
  const signUps = await Promise.all(Array.from({ length: 10 }, () => post("sign-up", "correct horse")));
  expect(signUps.map(({ status }) => status).sort()).toEqual([200, ...Array(9).fill(422)]);
  expect((await post("sign-in", "wrong horse")).status).toBe(401);
  const cookie = (await post("sign-in", "correct horse")).headers.get("set-cookie").split(";")[0];
  expect(await (await fetch(url, { headers: { cookie } })).text()).toBe("Hello, Ann\n");
  expect((await fetch(url)).status).toBe(401);
});

test("the example compiles, and the guide's code runs", async () => {
  await Bun.write(join(folder, "guide.ts"), blocksIn("docs/guide/better-auth.md", "ts").join(""));
  expect(succeed([BUN, "guide.ts"], folder, ENVIRONMENT)).toBe("Ann\n");
  const options = [
    "--strict",
    "--noEmit",
    "--skipLibCheck",
    "--allowImportingTsExtensions",
    "--target",
    "esnext",
    "--types",
    "bun-types",
  ];
  const compiler = [BUN, join(ROOT, "node_modules/typescript-7/bin/tsc")];
  expect(run([...compiler, ...options, "server.ts", "guide.ts"], folder)).toMatchObject({ code: 0, out: "" });
});

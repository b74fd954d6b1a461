/**
 * Runs the examples of the documentation in a project that has the package. A `ts` block must print the comments after its
 * `console.log(…);` calls, or pass as a test if it imports `bun:test`. `sh` blocks run first, in order and in one directory.
 * Blocks marked `console` and `text` are not run, nor those that start servers: reference.test.ts checks their options.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { authorityFile, certificateFlags } from "../../src/cli/security/certs.ts";
import { TIMEOUT_OPTION } from "../default-timeout.ts";
import { TestCluster, TWELVE_CORES } from "../process/test-cluster.ts";
import { PROGRAM } from "../program.ts";

const ROOT = join(import.meta.dir, "../..");
const GUIDES = [
  "import",
  "backup",
  "encryption",
  "transactions",
  "security",
  "client",
  "find",
  "history",
  "changes",
  "embedded",
  "proofs",
  "schemas",
  "changing-an-application",
  "vectors",
  "quorum-buckets",
  "recipes",
  "application-data",
  "queues",
  "scaling",
];
const DOCUMENTS = ["../README.md", "reference/command-line.md", ...GUIDES.map((name) => `guide/${name}.md`)];
/** Sends the commands of examples to the test's node instead of the default port. */
const SHELL_PRELUDE = `envelopedb() {
  case $1 in cli|import|export|backup|restore|trust|ledger) set -- "$@" --target "$ENVELOPEDB";; esac
  ${PROGRAM.map((word) => `"${word}"`).join(" ")} "$@"
}
`;
const PRINTED = /console\.log\(.*\); \/\/ (.*)$/gm;

const servers: TestCluster[] = [];
let server: TestCluster;
let directory: string;

beforeAll(async () => {
  server = await TestCluster.start({ nodes: 1, shards: 2, workers: 0 });
  servers.push(server);
  directory = mkdtempSync(join(tmpdir(), "edb-examples-"));
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(ROOT, join(directory, "node_modules/envelopedb"));
  symlinkSync(join(ROOT, "node_modules/zod"), join(directory, "node_modules/zod"));
  symlinkSync(join(ROOT, "examples"), join(directory, "examples"));
  writeFileSync(join(directory, "package.json"), JSON.stringify({ type: "module" }));
});

afterAll(async () => {
  for (const one of servers) await one.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** With the certificates and the user of the examples. */
async function secureServer(): Promise<TestCluster> {
  const certificates = join(directory, "certs");
  const authority = readFileSync(authorityFile(certificates), "utf8");
  const cluster = await TestCluster.start({
    nodes: 1,
    shards: 2,
    workers: 0,
    flags: ["--cluster", "orders", "--tls-client", "on", ...certificateFlags(certificates, "n1")],
    tls: { authority, certificate: null, key: null },
  });
  servers.push(cluster);
  const founder = await cluster.client([0]);
  await founder.command("USER", "ADD", "root", "PASSWORD", "the-root-password", "ROLES", "admin,cluster");
  founder.close();
  const root = await cluster.client([0]);
  await root.command("AUTH", "root", "the-root-password");
  await root.command("BUCKET", "CREATE", "orders");
  await root.command("USER", "ADD", "ann", "PASSWORD", "correct-horse", "ROLES", "reader");
  root.close();
  return cluster;
}

async function run(command: readonly string[], targets: string): Promise<{ out: string; errors: string }> {
  const env = { ...process.env, ENVELOPEDB: targets };
  const child = Bun.spawn([...command], { cwd: directory, env, stdout: "pipe", stderr: "pipe" });
  const [out, errors] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  expect({ code: await child.exited, errors }).toMatchObject({ code: 0 });
  return { out, errors };
}

function blocksOf(source: string, language: string): string[] {
  return [...source.matchAll(new RegExp(`^\`\`\`${language}\\n([\\s\\S]*?)^\`\`\`$`, "gm"))].map(
    ([, code = ""]) => code,
  );
}

for (const document of DOCUMENTS) {
  const source = readFileSync(join(ROOT, "docs", document), "utf8");
  const commands = blocksOf(source, "sh").filter((code) => !code.includes("install --frozen-lockfile"));
  const programs = blocksOf(source, "ts");

  test(`${document} has examples`, () => {
    expect(commands.length + programs.length).toBeGreaterThan(0);
  });

  for (const [i, code] of commands.entries()) {
    test(`${document}, commands ${i + 1}: ${code.split("\n")[0]}`, async () => {
      await run(["sh", "-euc", SHELL_PRELUDE + code], server.targets);
    });
  }

  for (const [i, code] of programs.entries()) {
    const title = code.split("\n").find((line) => line.includes("bucket(") || line.includes("buckets.")) ?? "";
    test(`${document}, example ${i + 1}: ${title.trim()}`, async () => {
      const file = join(directory, `${basename(document)}-${i + 1}.ts`);
      writeFileSync(file, code);
      if (code.includes('"bun:test"')) {
        const { errors } = await run([process.execPath, "test", TIMEOUT_OPTION, file], server.targets);
        expect(errors).toContain(" 1 pass");
        return;
      }
      const { targets } = code.includes("certs/") ? await secureServer() : server;
      const expected = [...code.matchAll(PRINTED)].map(([, printed = ""]) => printed);
      for (let round = document === "../README.md" ? 2 : 1; round > 0; round--) {
        const { out, errors } = await run([process.execPath, file], targets);
        expect(errors).toBe("");
        expect(out.trimEnd().split("\n")).toEqual(expected);
      }
    });
  }
}

test("the commands of the README print what it shows", async () => {
  const typed = [...readFileSync(join(ROOT, "README.md"), "utf8").matchAll(/^\$ npx bun run (.*)\n(.*)/gm)];
  expect(typed.length).toBeGreaterThan(0);
  const timeless = (text: string): string => text.trim().replace(/ in [\d.]+ s$/, "");
  for (const [, command, shown] of typed) {
    const { out } = await run(["sh", "-euc", `${SHELL_PRELUDE}envelopedb ${command}`], server.targets);
    expect(timeless(out)).toBe(timeless(shown));
  }
});

test("the recipes print the same against a node with twelve cores", async () => {
  const large = await TestCluster.start(TWELVE_CORES);
  servers.push(large);
  // The last recipe sets the clock of its own process.
  for (const code of blocksOf(readFileSync(join(ROOT, "docs/guide/recipes.md"), "utf8"), "ts").slice(0, -1)) {
    const remote = code.replace('open(":memory:")', "connect({ nodes: [process.env.ENVELOPEDB] })");
    expect(remote).not.toBe(code);
    writeFileSync(join(directory, "recipe.ts"), `import { connect } from "envelopedb";\n${remote}`);
    const out = [...code.matchAll(PRINTED)].map(([, printed]) => `${printed}\n`).join("");
    expect(await run([process.execPath, "recipe.ts"], large.targets)).toEqual({ out, errors: "" });
  }
});

/**
 * Installations as people type them: from a tarball and from a git URL, by npm and by bun.
 * Dependencies come from the registry that this checkout was installed from.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { expectApplicationToBundle, expectCommandsToWork } from "./features.ts";
import { expectExamplesToCompile, expectExamplesToRun } from "./examples.ts";
import { pack, removeProjects, ROOT, succeed, temporaryProject } from "./installed-project.ts";

const NPM = Bun.which("npm");
const HAS_HISTORY = existsSync(join(ROOT, ".git"));
const PROGRAM = 'import { connect } from "envelopedb/client"; console.log(typeof connect);';
const QUIET = ["--no-audit", "--no-fund", "--prefer-offline", "--engine-strict"];
/** Folders in node_modules. A new dependency that brings many others should be noticed. */
const PACKAGES_MAX = 90;

let repository;

beforeAll(() => {
  if (!HAS_HISTORY) return;
  repository = temporaryProject();
  succeed(["git", "clone", "--quiet", "--depth", "1", `file://${ROOT}`, join(repository, "clone")], repository);
});

afterAll(removeProjects, 120_000);

async function expectUsable(project, bundleForms) {
  const runtime = Bun.which("node") ?? process.execPath;
  expect(succeed([runtime, "program.mjs"], project).trim()).toBe("function");
  const installed = readdirSync(join(project, "node_modules")).filter((name) => !name.startsWith("."));
  expect(installed.length).toBeLessThanOrEqual(PACKAGES_MAX);
  const folder = temporaryProject();
  await expectCommandsToWork([process.execPath, join(project, "node_modules/.bin/envelopedb")], folder);
  // An installation may be read-only. Permissions would not show a write if the tests run as root.
  expect(succeed(["find", "node_modules", "-newer", join(folder, "package.json")], project)).toBe("");
  for (const form of bundleForms) await expectApplicationToBundle(project, form);
  expectExamplesToRun(project, 1);
  expectExamplesToCompile(project);
}

test.skipIf(NPM === null)(
  "npm installs the tarball",
  async () => {
    const project = temporaryProject({ "program.mjs": PROGRAM });
    succeed([NPM, "install", ...QUIET, pack(ROOT, temporaryProject())], project);
    await expectUsable(project, ["outdir", "outfile", "compile"]);
  },
  480_000,
);

test.skipIf(NPM === null || !HAS_HISTORY)(
  "npm installs from a git URL",
  async () => {
    const project = temporaryProject({ "program.mjs": PROGRAM });
    succeed([NPM, "install", ...QUIET, `git+file://${repository}/clone`], project);
    await expectUsable(project, ["outfile"]);
  },
  480_000,
);

test.skipIf(!HAS_HISTORY)(
  "bun installs from a git URL",
  async () => {
    const project = temporaryProject({ "program.mjs": PROGRAM });
    succeed([process.execPath, "add", `git+file://${repository}/clone`], project);
    await expectUsable(project, ["outdir", "outfile", "compile"]);
  },
  480_000,
);

test("what is built and committed is what the source gives", () => {
  const out = join(temporaryProject(), "lib");
  succeed([process.execPath, "run", "build:lib", out], ROOT);
  const files = readdirSync(out, { recursive: true }).filter((name) => /\.\w+$/.test(name));
  expect(readdirSync(join(ROOT, "lib"), { recursive: true }).sort()).toEqual(
    readdirSync(out, { recursive: true }).sort(),
  );
  for (const name of files) {
    const isCurrent = readFileSync(join(out, name), "utf8") === readFileSync(join(ROOT, "lib", name), "utf8");
    expect({ name, isCurrent, remedy: "bun run build:lib" }).toEqual({
      name,
      isCurrent: true,
      remedy: "bun run build:lib",
    });
  }
});

test("the console is served with the version of Preact that its types are checked against", () => {
  expect(manifest.dependencies["preact-for-console"]).toBe(`npm:preact@${manifest.devDependencies.preact}`);
});

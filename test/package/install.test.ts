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
import { expectNextToWork, expectViteToWork } from "./frameworks.ts";
import { pack, removeProjects, ROOT, succeed, temporaryProject } from "./installed-project.ts";
import { atFullScale } from "../scale.ts";

const NPM = Bun.which("npm");
const HAS_HISTORY = existsSync(join(ROOT, ".git"));
const PROGRAM = 'import { connect } from "envelopedb/client"; console.log(typeof connect);';
const QUIET = ["--no-audit", "--no-fund", "--prefer-offline", "--engine-strict"];
/** Folders in node_modules. A new dependency that brings many others should be noticed. */
const PACKAGES_MAX = 90;
/** The space on disk, of which small files take much more than their lengths. */
const INSTALLED_BYTES_MAX = 90_000_000;

let repository;
let fromTarball;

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

/** The project into which npm has installed the tarball. The first test that needs it installs it. */
function projectOfTarball() {
  if (fromTarball !== undefined) return fromTarball;
  const project = temporaryProject({ "program.mjs": PROGRAM });
  succeed([NPM, "install", ...QUIET, pack(ROOT, temporaryProject())], project);
  fromTarball = project;
  return project;
}

test.skipIf(NPM === null)(
  "npm installs the tarball, in under 90 MB",
  async () => {
    const project = projectOfTarball();
    const kibibytes = Number.parseInt(succeed(["du", "-sk", "node_modules"], project), 10);
    expect(kibibytes * 1024).toBeLessThan(INSTALLED_BYTES_MAX);
    await expectUsable(project, ["outdir", "compile", ...atFullScale("outfile")]);
  },
  480_000,
);

test.skipIf(NPM === null)("the guide's Next.js application runs", () => expectNextToWork(projectOfTarball()), 480_000);

test.skipIf(NPM === null)("the guide's Vite application runs", () => expectViteToWork(projectOfTarball()), 480_000);

// Before npm packs a clone, it installs all development dependencies there, which takes minutes.
test.skipIf(NPM === null || !HAS_HISTORY).each([
  ["bun", [process.execPath, "add"], ["outfile", ...atFullScale("outdir", "compile")]],
  ["npm", [NPM, "install", ...QUIET], ["outfile"]],
])(
  "%s installs from a git URL",
  async (_, install, bundleForms) => {
    const project = temporaryProject({ "program.mjs": PROGRAM });
    succeed([...install, `git+file://${repository}/clone`], project);
    await expectUsable(project, bundleForms);
  },
  900_000,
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

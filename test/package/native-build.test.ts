/** The refusals of `bun run build --native`. The step `native` of `.ci/run` builds the executable and tests it. */
import { afterAll, expect, test } from "bun:test";
import { NATIVE_BUN_VERSION } from "../../packaging/native-compiler.ts";
import { removeProjects, ROOT, run, temporaryProject } from "./installed-project.ts";

const BUILD = [process.execPath, "run", "build", "--native"];

afterAll(removeProjects);

test("the build refuses another platform", () => {
  const { code, errors } = run([...BUILD, "--target=bun-darwin-arm64"], ROOT);
  expect({ code, errors }).toEqual({ code: 1, errors: expect.stringContaining("cannot target another platform") });
});

// That version of Bun is the compiler itself.
test.skipIf(Bun.version === NATIVE_BUN_VERSION)("the build asks the user's registry for the compiler", async () => {
  const paths = [];
  await using registry = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      paths.push(new URL(url).pathname);
      return new Response(null, { status: 404 });
    },
  });
  const env = { PATH: process.env["PATH"], HOME: temporaryProject({ ".npmrc": `registry=${registry.url}\n` }) };
  await using build = Bun.spawn(BUILD, { cwd: ROOT, env, stderr: "pipe" });
  expect(await build.stderr.text()).toContain(`Bun ${NATIVE_BUN_VERSION} for this platform could not be installed`);
  expect(await build.exited).toBe(1);
  expect(paths).toEqual(["/bun"]);
});

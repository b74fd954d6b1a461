/** The blocking Python client. python-asyncio.ts shares its installation. */
import { join } from "node:path";
import { type Language, ROOT, run } from "../language.ts";

export const DRIVER = join(ROOT, "sdk/python");

let installed: Promise<string> | null = null;
let python = "";

/** Installs the driver once, and returns the interpreter of its environment. */
export function installOnce(project: string): Promise<string> {
  installed ??= (async () => {
    await run({ argv: ["python3", "-m", "venv", join(project, "venv")] });
    python = join(project, "venv/bin/python");
    await run({ argv: [python, "-m", "pip", "install", "--no-compile", "-r", "requirements.txt", "."], cwd: DRIVER });
    return python;
  })();
  return installed;
}

export const language: Language = {
  tools: ["python3"],
  hasExactIntegers: true,
  async install(project) {
    const runner = join(project, "runner.py");
    await run({ argv: [await installOnce(project), "hatch_build.py", "tests/runner.py", runner], cwd: DRIVER });
    return { argv: [python, runner], cwd: project };
  },
  checks(project) {
    const env = { RUFF_NO_CACHE: "true", HYPOTHESIS_STORAGE_DIRECTORY: project, BUN: process.execPath };
    const tool = (...words: string[]) => ({ argv: [python, "-m", ...words], cwd: DRIVER, env });
    return {
      "ruff format": tool("ruff", "format", "--check"),
      "ruff check": tool("ruff", "check"),
      mypy: tool("mypy", "--cache-dir", join(project, "mypy")),
      pytest: tool("pytest", "-q", "-p", "no:cacheprovider"),
    };
  },
  readme: {
    path: "sdk/python/README.md",
    fence: "python",
    async example(code, project, number) {
      await Bun.write(join(project, `example_${number}.py`), code);
      return { argv: [python, `example_${number}.py`], cwd: project };
    },
  },
};

/** The Python client for asyncio. python.ts has the checks and the README of both clients. */
import { join } from "node:path";
import type { Language } from "../language.ts";
import { DRIVER, installOnce } from "./python.ts";

export const language: Language = {
  tools: ["python3"],
  hasExactIntegers: true,
  install: async (project) => ({ argv: [await installOnce(project), join(DRIVER, "tests/runner.py")], cwd: project }),
  checks: () => ({}),
};

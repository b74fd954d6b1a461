/** The TypeScript client. `test:package` installs it, `test/docs` runs its examples, and `lint` checks its source. */
import type { Language } from "../language.ts";

export const language: Language = {
  tools: [],
  hasExactIntegers: false,
  install: async () => ({ argv: [process.execPath, "sdk/contract/runners/typescript.ts"] }),
  checks: () => ({}),
};

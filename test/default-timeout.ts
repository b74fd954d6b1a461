/**
 * Gives each test three minutes, because a busy machine can exceed Bun's five seconds. bunfig.toml has no
 * setting for this, and Bun resets the timeout for each file, so it is set whenever a test file is about to be loaded.
 */
import { setDefaultTimeout } from "bun:test";

const TIMEOUT_MS = 180_000;

/** A `bun test` that a test starts in another project does not load this file, so it needs this option. */
export const TIMEOUT_OPTION = `--timeout=${TIMEOUT_MS}`;

Bun.plugin({
  name: "default timeout",
  setup(build) {
    build.onResolve({ filter: /\.test\.ts$/ }, () => void setDefaultTimeout(TIMEOUT_MS));
  },
});

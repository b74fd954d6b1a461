/** Timeouts for tests that are not about time. A starved machine can exceed the defaults. */
const TIMEOUT_MS = 120_000;

export const LONG_OPEN_TIMEOUTS = { timeoutMs: TIMEOUT_MS, requestTimeoutMs: TIMEOUT_MS };
export const LONG_CONNECT_TIMEOUTS = { timeoutMs: TIMEOUT_MS, connectTimeoutMs: TIMEOUT_MS, silenceMs: TIMEOUT_MS };

/** Repeats calls to the cluster and to S3 while they fail for a reason that may pass. */
import { EnvelopeError, type ErrorCode } from "../core/errors.ts";

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;

export interface RetryOptions {
  readonly giveUpAfterMs: number;
  readonly signal: AbortSignal;
  readonly onRetry: (reason: string) => void;
}

/** Repeats `call` after UNAVAILABLE and UNKNOWN_OUTCOME. After the signal it is called only once, for cleaning up. */
export async function withRetries<Result>(options: RetryOptions, call: () => Promise<Result>): Promise<Result> {
  const deadline = performance.now() + options.giveUpAfterMs;
  for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    try {
      return await call();
    } catch (cause) {
      const mayPass = cause instanceof EnvelopeError && ["UNAVAILABLE", "UNKNOWN_OUTCOME"].includes(cause.code);
      if (!mayPass || performance.now() + pauseMs > deadline) throw cause;
      checkInterrupt(options.signal);
      options.onRetry(cause.message);
      await Bun.sleep(pauseMs);
    }
  }
}

export function checkInterrupt(signal: AbortSignal): void {
  if (signal.aborted) throw new EnvelopeError("CANCELLED", "interrupted");
}

/** The result or the expected error, for a caller that continues either way. With `codes`, other errors are thrown. */
export async function outcomeOf<Result>(
  work: Promise<Result>,
  codes?: readonly ErrorCode[],
): Promise<Result | EnvelopeError> {
  try {
    return await work;
  } catch (cause) {
    if (cause instanceof EnvelopeError && (codes === undefined || codes.includes(cause.code))) return cause;
    throw cause;
  }
}

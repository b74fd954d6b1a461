/**
 * The priority of threads when more of them are ready than there are cores. Linux has a nice value per thread, and sets that of
 * the calling one (setpriority(2), "C library/kernel differences").
 */
import { setPriority } from "node:os";

const BEHIND_OTHERS = 10;

/** Gives this thread a lower priority than threads that answer requests. Has no effect if the system refuses. */
export function lowerPriority(): void {
  try {
    setPriority(0, BEHIND_OTHERS);
  } catch {
    // Ignore the failure: only speed depends on the priority.
  }
}

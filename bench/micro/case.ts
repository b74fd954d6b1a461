/** One small benchmark, and the data that several of them use. */
import { utf8 } from "../../src/core/bytes/bytes.ts";

export interface Work {
  /** Does many operations, so that reading the clock costs nothing beside them, and returns their number. */
  run(): number;
  /** Before each run, not timed. */
  reset?(): void;
}

export interface Context {
  /** Disposed after the measurement. */
  readonly resources: DisposableStack;
  readonly keyCount: number;
  readonly compression: "none" | "zstd";
  readonly tableIo: "mmap" | "direct";
}

/** By name. A case prepares its data only when it is selected. */
export type Cases = Readonly<Record<string, (context: Context) => Work>>;

export const MIB = 1024 * 1024;
export const BUCKET = 1;
export const VALUE = utf8("v".repeat(100));

const KEY = utf8("key:000000000000");
const REPEATS = 1_000;

/** Valid until the next call. */
export function keyOf(number: number): Uint8Array {
  for (let i = KEY.length - 1, rest = number; i >= 4; i--, rest = (rest / 10) | 0) KEY[i] = 48 + (rest % 10);
  return KEY;
}

/** `operation` returns whether it worked, which also keeps the compiler from dropping it. */
export function repeated(operation: () => boolean): Work {
  return {
    run() {
      for (let i = 0; i < REPEATS; i++) if (!operation()) throw new Error("an operation failed");
      return REPEATS;
    },
  };
}

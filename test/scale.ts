/** The scale of the tests. It is small by default; CI and the scripts of package.json set `EDB_SCALE=full`. */
import { test } from "bun:test";

const SCALE = process.env["EDB_SCALE"] ?? "small";
if (SCALE !== "small" && SCALE !== "full") throw new Error(`EDB_SCALE must be "small" or "full", not "${SCALE}"`);

export const IS_FULL_SCALE: boolean = SCALE === "full";
export const IS_ENDURANCE: boolean = process.env["EDB_ENDURANCE"] === "1";

/** The number of seeds, inputs or rounds of a random test: a twentieth at the small scale, otherwise `endurance`. */
export function scaled(fullCount: number): number {
  return IS_FULL_SCALE ? endurance(fullCount) : Math.ceil(fullCount / 20);
}

/** The length of a load that is many times what its test needs: a fifth, unless `EDB_ENDURANCE` is 1, as at night. */
export function endurance(fullCount: number): number {
  return IS_ENDURANCE ? fullCount : Math.ceil(fullCount / 5);
}

/** Costly rows of a matrix, which only the nightly run adds to the others. */
export function nightly<Row>(...rows: Row[]): Row[] {
  return IS_ENDURANCE ? rows : [];
}

/** Declares a costly variant of a scenario that another test covers. It exists only in the nightly run. */
export function nightlyTest(name: string, body: () => unknown, timeoutMs?: number): void {
  if (IS_ENDURANCE) test(name, body, timeoutMs);
}
nightlyTest.skipIf = (isSkipped: boolean) => (IS_ENDURANCE && isSkipped ? test.skip : nightlyTest);

/** Declares an expensive test in a file of quick ones. It exists only at full scale. */
export function longTest(name: string, body: () => unknown, timeoutMs?: number): void {
  if (IS_FULL_SCALE) test(name, body, timeoutMs);
}

/** `test.each` for expensive tests. */
export function longTestEach(rows: readonly unknown[]): (name: string, body: (...row: never[]) => unknown) => void {
  return IS_FULL_SCALE ? test.each(rows) : () => undefined;
}

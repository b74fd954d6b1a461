/**
 * Each of these mistakes, planted into production text as it is loaded, must be found within its number of seeds; the
 * same seeds find nothing in the code as it is.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { PLANTED_ENGINE_BUGS, type PlantedEngineBug } from "./engine-planted-bugs.ts";

const ROOT = join(import.meta.dir, "../../..");
/** These limits only end a hang. */
const START_MS_MAX = 180_000;
const SEED_MS_MAX = 5_000;

interface Outcome {
  readonly caught: { readonly seed: number; readonly violation: string } | null;
}

async function campaign(bug: string, { changes, seedCount, profile }: PlantedEngineBug): Promise<Outcome> {
  const child = Bun.spawn(
    [
      process.execPath,
      "--preload",
      join(import.meta.dir, "plant-bug.ts"),
      join(import.meta.dir, "engine-until-caught.ts"),
      String(seedCount),
      profile,
    ],
    { cwd: ROOT, env: { ...process.env, PLANTED_BUG: bug }, stdout: "pipe", stderr: "pipe" },
  );
  const [output, complaints] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect(complaints).toBe(`planted: ${bug}\n`.repeat(changes.length));
  return JSON.parse(output) as Outcome;
}

for (const [bug, details] of Object.entries(PLANTED_ENGINE_BUGS)) {
  const finds = async (): Promise<void> => expect((await campaign(bug, details)).caught).not.toBeNull();
  test(`the engine's simulation finds: ${bug}`, finds, START_MS_MAX + SEED_MS_MAX * details.seedCount);
}

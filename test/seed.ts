/** Seeds of random tests, so that a run can be repeated. `EDB_SEED=N` chooses others, or replays one test with its printed seed. */
export const FIRST_SEED = Number(process.env["EDB_SEED"] ?? 1);
let next = FIRST_SEED;

export function newSeed(): number {
  const seed = next;
  // Some tests count up from their seed.
  next += 10_000;
  return seed;
}

export function restartSeeds(): void {
  next = FIRST_SEED;
}

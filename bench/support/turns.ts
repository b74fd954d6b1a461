/** Measures contestants in alternating rounds, so that a drift of the machine's speed affects all alike. */

export interface Turn {
  readonly rate: number;
  /** The server's processor time for an operation. */
  readonly micros: number;
}

/** Returns the samples of each contestant. Every round begins with another one. */
export async function takeTurns<Contestant, Sample>(
  contestants: readonly Contestant[],
  rounds: number,
  measure: (contestant: Contestant) => Promise<Sample>,
): Promise<Sample[][]> {
  const taken: Sample[][] = [];
  for (let round = 0; round < rounds; round++) taken.push(await takeRound(contestants, round, measure));
  return byContestant(contestants, taken);
}

/** Returns one sample of each contestant, in their order. The number of the round decides which one begins. */
export async function takeRound<Contestant, Sample>(
  contestants: readonly Contestant[],
  round: number,
  measure: (contestant: Contestant) => Promise<Sample>,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (let turn = 0; turn < contestants.length; turn++) {
    const index = (round + turn) % contestants.length;
    samples[index] = await measure(contestants[index]!);
  }
  return samples;
}

export function byContestant<Sample>(contestants: readonly unknown[], rounds: readonly Sample[][]): Sample[][] {
  return contestants.map((_, i) => rounds.map((samples) => samples[i]!));
}

export function median(figures: readonly number[]): number {
  const sorted = figures.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

/** The median of each field. */
export function medians<Field extends string>(samples: readonly Record<Field, number>[]): Record<Field, number> {
  const fields = Object.keys(samples[0]!) as Field[];
  const entries = fields.map((field) => [field, median(samples.map((sample) => sample[field]))]);
  return Object.fromEntries(entries);
}

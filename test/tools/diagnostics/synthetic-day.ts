/** Days of a node whose latency follows its load, with noise, single slow minutes and slow spells. */
import { writeFileSync } from "node:fs";
import { DAY_BYTES, DAY_FILE, putMinute } from "../../../src/core/reports/day-format.ts";
import { Random } from "../../../src/core/random.ts";
import { DAY_FIGURES, type DayFigures, MINUTE_MS } from "../../../src/core/reports/node-figures.ts";

export const DAY = 1440;

export interface Shape {
  /** Requests per second in a minute. */
  readonly load: (minute: number) => number;
  /** A factor on the latency that the load does not explain. */
  readonly slowness?: (minute: number) => number;
}

export function minutesOf(seed: number, count: number, { load, slowness = () => 1 }: Shape): DayFigures[] {
  const random = new Random(seed);
  const noise = (spread: number) =>
    Math.exp(spread * 2 * (random.fraction() + random.fraction() + random.fraction() - 1.5));
  let spell = 0;
  return Array.from({ length: count }, (_, minute) => {
    spell = spell > 0 ? spell - 1 : random.chance(0.005) ? random.between(1, 3) : 0;
    const rate = load(minute) * noise(0.1);
    const p99Ms = () => {
      const spike = spell > 0 || random.chance(0.02) ? 10 : 1;
      return rate === 0 ? null : (2 + rate / 200) * slowness(minute) * spike * noise(rate < 2 ? 1.5 : 0.2);
    };
    return {
      ...{ readsPerSecond: 0.7 * rate, writesPerSecond: 0.3 * rate, errorsPerSecond: 0.001 * rate * noise(0.5) },
      ...{ readP50Ms: 0.2, readP99Ms: p99Ms(), writeP50Ms: 1, writeP99Ms: p99Ms(), syncMs: noise(0.2) },
      ...{ debtBytes: 1e6 * noise(1), cpu: rate / 1e4, residentBytes: 2e8, connections: 20, leaderChanges: 0 },
    };
  });
}

/** The report at the start of the minute `now`. Missing minutes are those in which the node was down. */
export function daysAt(minutes: readonly (DayFigures | undefined)[], now: number) {
  const kept = [...minutes.keys()].slice(Math.max(0, now - 26 * 60), now).filter((minute) => minutes[minute]);
  const figures = Object.fromEntries(DAY_FIGURES.map((name) => [name, kept.map((minute) => minutes[minute][name])]));
  const report = { timeMs: now * MINUTE_MS, startsMs: kept.map((minute) => minute * MINUTE_MS), figures };
  return {
    nodes: [
      { name: "n1", report },
      { name: "old", report: null },
    ],
  };
}

/** Stores a day that ends now, in whose last `slowMinutes` writes are slow. Returns the time of that step. */
export function writeDay(directory: string, seed: number, slowMinutes: number, shape: Shape = { load: () => 500 }) {
  const ring = new Uint8Array(DAY_BYTES);
  const now = Math.floor(Date.now() / MINUTE_MS);
  for (const [i, figures] of minutesOf(seed, 1560, shape).entries()) {
    const slow = i >= 1560 - slowMinutes && { writeP99Ms: 6 * figures.writeP99Ms, debtBytes: 5e8 };
    putMinute(ring, now - 1560 + i, { ...figures, ...slow });
  }
  writeFileSync(`${directory}/${DAY_FILE}`, ring, { mode: 0o600 });
  return (now - slowMinutes) * MINUTE_MS;
}

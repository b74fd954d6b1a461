/**
 * A reduced form of a run: the same seed without some of its faults, with fewer clients, or with an earlier end. The
 * search for the smallest failing run (shrink.ts) changes it, and its result is replayed with it.
 */
export interface Shortening {
  /** Numbers of the omitted faults (fault-kinds.ts). */
  readonly omitted: ReadonlySet<number>;
  readonly clientsMax: number;
  /** Faults and clients end at this time at the latest. */
  readonly troubledMsMax: number;
}

export const WHOLE: Shortening = { omitted: new Set(), clientsMax: Infinity, troubledMsMax: Infinity };

/** `1-4,7`: numbers and ranges of numbers, ascending. */
export function describeNumbers(numbers: ReadonlySet<number>): string {
  const parts: string[] = [];
  const ascending = [...numbers].sort((a, b) => a - b);
  for (let i = 0; i < ascending.length; ) {
    let end = i;
    while (ascending[end + 1] === ascending[end]! + 1) end += 1;
    parts.push(end === i ? `${ascending[i]}` : `${ascending[i]}-${ascending[end]}`);
    i = end + 1;
  }
  return parts.join(",");
}

/** The inverse; null if the text is invalid. */
export function parseNumbers(written: string): ReadonlySet<number> | null {
  const numbers = new Set<number>();
  for (const part of written.split(",")) {
    const match = /^(\d{1,6})(?:-(\d{1,6}))?$/.exec(part);
    if (match === null) return null;
    const first = Number(match[1]);
    for (let number = first; number <= Number(match[2] ?? first); number++) numbers.add(number);
  }
  return numbers;
}

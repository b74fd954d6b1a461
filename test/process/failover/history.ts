/**
 * What clients have sent and been told about counters and lists, and the check of that against the final values. A
 * counter is any key whose writes each add one and return the sum, so the length of a list that only grows is one too.
 */

/** `maybe` is an unknown outcome. After `never`, the client is entitled to send the command again. */
export type Outcome = "done" | "maybe" | "never";

export interface Access {
  readonly client: string;
  readonly command: string;
  readonly isWrite: boolean;
  readonly outcome: Outcome;
  /** The counter's value in the reply, if the outcome is `done`. */
  readonly value: number;
}

export interface Push {
  readonly client: string;
  readonly element: string;
  readonly outcome: Outcome;
}

export const PROBLEM_KINDS = ["error replies", "unanswered", "lost", "twice", "out of order"] as const;

export interface Problem {
  readonly kind: (typeof PROBLEM_KINDS)[number];
  readonly text: string;
}

/** The accesses of each client are in the order in which it sent them. */
export function counterProblems(key: string, accesses: readonly Access[], final: number): Problem[] {
  const count = (wanted: Outcome): number => accesses.filter((one) => one.isWrite && one.outcome === wanted).length;
  const [done, maybe, never] = [count("done"), count("maybe"), count("never")];
  const text = `${key} is ${final} after ${done} answered writes, ${maybe} unknown ones, and ${never} that must not run`;
  if (final < done) return Array(done - final).fill({ kind: "lost", text });
  if (final > done + maybe) return Array(final - done - maybe).fill({ kind: "twice", text });

  const problems: Problem[] = [];
  const latest = new Map<string, Access>();
  const sums = new Set<number>();
  for (const access of accesses.filter(({ outcome }) => outcome === "done")) {
    const { client, command, isWrite, value } = access;
    const before = latest.get(client);
    const least = (before?.value ?? 0) + (isWrite ? 1 : 0);
    const fits = value >= least && value <= final && !(isWrite && sums.has(value));
    const context = before === undefined ? "at first" : `after ${before.value} from ${before.command}`;
    if (!fits)
      problems.push({ kind: "out of order", text: `${client} got ${value} from ${command} ${key}, ${context}` });
    latest.set(client, access);
    if (isWrite) sums.add(value);
  }
  return problems;
}

/** `takings` has the elements that each consumer has popped, and those left in the list, each with the oldest first. */
export function listProblems(key: string, pushes: readonly Push[], takings: readonly (readonly string[])[]): Problem[] {
  const problems: Problem[] = [];
  const copies = Map.groupBy(takings.flat(), (element) => element);
  for (const { element, outcome } of pushes) {
    const count = copies.get(element)?.length ?? 0;
    const text = `${key} yielded ${element} ${count} times, and the outcome of its push was "${outcome}"`;
    if (count === 0 && outcome === "done") problems.push({ kind: "lost", text });
    if (count > (outcome === "never" ? 0 : 1)) problems.push({ kind: "twice", text });
  }
  const places = new Map(pushes.map(({ element }, place) => [element, place]));
  for (const elements of takings) {
    const latest = new Map<string, number>();
    for (const element of elements) {
      const place = places.get(element) ?? -1;
      const push = pushes[place];
      if (push === undefined) problems.push({ kind: "twice", text: `${key} yielded ${element}, which was not pushed` });
      if (push?.outcome !== "done") continue;
      if (place < (latest.get(push.client) ?? 0)) {
        problems.push({ kind: "out of order", text: `${key} yielded ${element} after a later push of its client` });
      }
      latest.set(push.client, place);
    }
  }
  return problems;
}

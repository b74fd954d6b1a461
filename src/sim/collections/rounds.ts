/**
 * Clients that share a few collections of one type, and whose history must be linearizable under the model. They
 * change to new keys from time to time, because the search for an order grows with every unknown outcome.
 */
import type { Random } from "../../core/random.ts";
import { checkLinearizable, type Model, type Operation } from "../checks/linearizability.ts";
import type { Task, Tasks } from "../tasks.ts";
import { CommandSender, isRead, SKIPPED } from "./calls.ts";
import { areSameReplies, type Command, execute, type Kind, type State } from "./model.ts";
import { type Dice, growing, KINDS, randomCommand, randomRead, wholeReads } from "./random-commands.ts";

const CALLS_MAX = 70;
const UNKNOWN_MAX = 3;
const STEPS_MAX = 30_000;
const PADDINGS = [1, 100, 300, 300, 400];
/** A list needs 240 leaves for a second level of pages. Only then does a trim leave trash. */
const TALL = {
  paddingBytes: 510,
  count: 20,
  callCount: 15,
  trims: [
    ["0", "40"],
    ["-70", "-1"],
    ["130", "150"],
  ],
};
/** A trim leaves stale entries in a sorted set only if it removes eight members, and far more remain. */
const WIDE = { paddingBytes: 120, count: 6, callCount: 16, trimmedCount: 9 };

type Call = Operation<readonly Command[], readonly string[]>;

interface Round {
  readonly bucket: string;
  readonly kind: Kind;
  readonly keys: readonly string[];
  readonly padding: string;
  readonly calls: Call[];
  /** So many more calls fill the first key. */
  fillCount: number;
}

const MODEL: Model<State, readonly Command[], readonly string[]> = {
  initial: {},
  step(before, commands, replies) {
    let state = before;
    for (const [at, command] of commands.entries()) {
      if (replies?.[at] === SKIPPED) continue;
      const after = execute(state, command);
      if (replies !== null && !areSameReplies(command, after.reply, replies[at]!)) return undefined;
      state = after.state;
    }
    return state;
  },
  describe: (state) => JSON.stringify(state),
  isRead: (commands) => commands.every(isRead),
};

export class SharedCollections {
  undecidedCount = 0;
  readonly #tasks: Tasks;
  readonly #buckets: readonly string[];
  readonly #rounds: Round[] = [];
  /** The present round of each team of clients. */
  readonly #present: Round[] = [];
  #ticks = 0;

  constructor(tasks: Tasks, buckets: readonly string[]) {
    this.#tasks = tasks;
    this.#buckets = buckets;
  }

  get callCount(): number {
    return this.#rounds.reduce((sum, { calls }) => sum + calls.length, 0);
  }

  /** A script that only reads one key commits nothing, so a reader sends many of them. */
  *client(team: number, isReader: boolean): Task {
    const { random } = this.#tasks;
    const sender = new CommandSender(this.#tasks);
    while (!this.#tasks.isClosing) {
      const round = this.#roundOf(team);
      if (isReader && random.chance(0.7)) {
        const dice = this.#dice(round, 0);
        yield* this.#call(
          sender,
          round,
          [0, 1].map(() => randomRead(round.kind, dice)),
          true,
        );
        continue;
      }
      const isFilling = round.fillCount-- > 0;
      if (round.fillCount === -2 && round.padding.length === TALL.paddingBytes)
        yield* this.#call(sender, round, [["ltrim", round.keys[0]!, ...random.pick(TALL.trims)]]);
      const isWide = round.padding.length === WIDE.paddingBytes;
      if (isWide && round.fillCount < 0 && round.fillCount % 8 === -2) {
        const from = random.below(40);
        const ranks = [`${from}`, `${from + WIDE.trimmedCount - 1}`];
        yield* this.#call(sender, round, [["zremrangebyrank", round.keys[0]!, ...ranks]]);
      }
      const [length, isReading] = [random.pick([1, 1, 1, 2, 3]), random.chance(0.15)];
      const next = (): Command => (isReading ? randomRead : randomCommand)(round.kind, this.#dice(round, length));
      const fill = (): Command => (isWide ? widening(round, random) : growing(round.kind, this.#dice(round, 0)));
      yield* this.#call(sender, round, isFilling ? [fill()] : Array.from({ length }, next));
    }
  }

  /** Reads all keys once more, and judges the histories. Run it after the clients. */
  *judge(): Task {
    const sender = new CommandSender(this.#tasks);
    for (const round of this.#rounds) {
      for (const command of round.keys.flatMap((key) => wholeReads(round.kind, key)))
        while (!(yield* this.#call(sender, round, [command])));
      let verdict = checkLinearizable(MODEL, round.calls, [], STEPS_MAX);
      if (verdict === "not linearizable") verdict = checkLinearizable(MODEL, round.calls.flatMap(apart), [], STEPS_MAX);
      if (verdict === "undecided") this.undecidedCount += 1;
      if (verdict === "not linearizable")
        this.#tasks.violations.push(
          `${round.bucket}/${round.keys} are not linearizable:\n${describe(shortened(round.calls))}`,
        );
    }
  }

  /** False if the call was not answered. */
  *#call(
    sender: CommandSender,
    { bucket, padding, calls }: Round,
    input: readonly Command[],
    isScript = false,
  ): Task<boolean> {
    const calledAt = ++this.#ticks;
    const output = yield* sender.send(bucket, input, padding, isScript);
    if (typeof output !== "string") calls.push({ input, calledAt, outcome: { output, returnedAt: ++this.#ticks } });
    else if (output === "unknown" && !MODEL.isRead(input)) calls.push({ input, calledAt, outcome: null });
    if (typeof output !== "string" && !this.#tasks.isClosing) this.#tasks.work["collection calls"] += 1;
    return typeof output !== "string";
  }

  #roundOf(team: number): Round {
    const { random } = this.#tasks;
    const calls = this.#present[team]?.calls;
    const unknownCount = calls?.filter(({ outcome }) => outcome === null).length ?? UNKNOWN_MAX;
    if (unknownCount < UNKNOWN_MAX && calls!.length < CALLS_MAX) return this.#present[team]!;
    const [number, kind] = [this.#rounds.length, random.pick(KINDS)];
    const isTall = kind === "list" && random.chance(0.4);
    const isWide = kind === "zset" && random.chance(0.5);
    const shape = isTall ? TALL : isWide ? WIDE : null;
    const round = {
      bucket: random.pick(this.#buckets),
      kind,
      keys: [`{${number}}a`, `{${number}}b`, `${number}c`].slice(random.below(2)),
      padding: "~".repeat(shape?.paddingBytes ?? random.pick(PADDINGS)),
      calls: [],
      fillCount: shape?.callCount ?? random.below(8),
    };
    this.#rounds.push(round);
    this.#present[team] = round;
    return round;
  }

  /** `length` is the number of commands in the call, or 0 for one that fills the first key. */
  #dice({ keys, padding }: Round, length: number): Dice {
    const { random } = this.#tasks;
    const key = length === 0 || random.chance(0.4) ? keys[0]! : random.pick(keys);
    const filling = padding.length === TALL.paddingBytes ? TALL.count : 10;
    const count = length === 0 ? filling : random.between(1, length === 1 ? 8 : 2);
    return { random, key, other: random.pick(keys.filter((one) => one !== key)), count, tick: () => ++this.#ticks };
  }
}

/** Adds members that no earlier call of the round has added. */
function widening({ keys, fillCount }: Round, random: Random): Command {
  const scored = (_: unknown, i: number): string[] => [`${random.below(50)}`, `m${fillCount * WIDE.count + i}~`];
  return ["zadd", keys[0]!, ...Array.from({ length: WIDE.count }, scored).flat()];
}

/** Any command of an unanswered transaction may have exceeded a limit, while the others were executed. */
function apart(call: Call): Call[] {
  return call.outcome !== null ? [call] : call.input.map((command) => ({ ...call, input: [command] }));
}

/** The history up to the first answer that is impossible. Calls that were open then have an unknown outcome. */
function shortened(calls: readonly Call[]): readonly Call[] {
  for (const { outcome: last } of calls) {
    const endAt = last?.returnedAt ?? 0;
    const start = calls
      .filter(({ calledAt }) => calledAt < endAt)
      .map((call) => ((call.outcome?.returnedAt ?? 0) > endAt ? { ...call, outcome: null } : call));
    if (checkLinearizable(MODEL, start.flatMap(apart), [], STEPS_MAX) === "not linearizable") return start;
  }
  return calls;
}

function describe(calls: readonly Call[]): string {
  const lines = calls.map(({ input, calledAt, outcome }) => {
    const end = outcome === null ? "unknown" : `${outcome.output!.join("; ")} @${outcome.returnedAt}`;
    return `  @${calledAt} ${input.map((command) => command.join(" ")).join("; ")} → ${end}`;
  });
  return lines.join("\n");
}

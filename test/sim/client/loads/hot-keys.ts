/**
 * Bursts of transactions on a few keys of one shard. Most are drafts, which take turns and read pending values. Plain
 * calls and open transactions use the same keys, the buckets move, and leaders are replaced in the middle of attempts.
 * list-history.ts and tied-keys.ts judge the results.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { text } from "../../../../src/client/codec.ts";
import type { CallOptions, Transaction } from "../../../../src/client/database.ts";
import { EnvelopeError } from "../../../../src/client/errors.ts";
import { ELECTION_MS, Failovers } from "../failovers.ts";
import { type Outcome, type Program, permits } from "../program.ts";
import { type Run, sleep } from "../run.ts";
import type { Stage } from "../stage.ts";
import { entryOf, type ListCall, ListHistory, type Step } from "./list-history.ts";
import { COUNTER, FLAG, PLAIN_INCREMENT, TiedKeys } from "./tied-keys.ts";

const HOME = "home";
const SIDE = "side";
/** Its schema refuses every value. */
const SEALED = "sealed";
const JOBS = "hot-jobs";
const BUCKETS = [HOME, SIDE, SEALED, JOBS];
/** The bucket of each list. */
const LISTS = { a: HOME, b: HOME, c: SIDE, quiet: HOME };
const HOT_LISTS = ["a", "b", "c"];
/** It is written so seldom that it mostly lies in tables. */
const QUIET_LIST = "quiet";
const QUIET_WRITE_CHANCE = 0.03;
const QUEUE = "of hot keys";
const TTLS_MS = [0, 0, 3, 20, 300, Infinity];
/** A turn outlasts only the short ones. */
const STALLS_MS = [1, 1, 3, 10, 80, 400];
const BURST_PAUSE_MS_MAX = 400;
/** No call of a burst begins later. */
const BURST_MS_MAX = 200;
/** In a burst, each program runs so many series of calls at once. */
const SERIES_COUNT = 2;
const SERIES_CALLS = 10;
/** Such a program keeps its connection to a frozen node. */
const PATIENT = { silenceMs: 10_000, timeoutMs: 10_000 };

// biome-ignore format: a table
const ENDINGS = [[12, "commit"], [3, "result"], [1.5, "error"], [1.5, "refusal"], [1, "outside"], [1, "blind"]] as const;

/** A service is asked in code that does not belong to the function. */
const LOOKS = ["db", "second client", "service"] as const;
const LOOK_CHANCE = 0.06;

/** The chances of all that disturbs the drafts of a burst on its favourite list. */
interface Mix {
  readonly plain: number;
  readonly open: number;
  /** That a transaction writes another list which it has read. */
  readonly otherWrite: number;
  readonly stall: number;
  /** That a transaction may get a short timeout or a signal. */
  readonly hasty: number;
}

/** One open transaction makes those behind it open too, so most bursts have few disturbances. */
// biome-ignore format: a table
const MIXES: readonly (readonly [weight: number, Mix])[] = [
  [4, { plain: 0,    open: 0,    otherWrite: 0.1, stall: 0,    hasty: 0.05 }],
  [2, { plain: 0.04, open: 0.02, otherWrite: 0.5, stall: 0.05, hasty: 0.3 }],
  [1, { plain: 0.3,  open: 0.2,  otherWrite: 0.7, stall: 0.1,  hasty: 1 }],
];

class Thrown extends Error {}

/** What each attempt of one transaction does. */
interface Plan {
  /** The lists that it reads, in this order. */
  readonly lists: readonly string[];
  /** The lists that it writes, unless it ends with a result. */
  readonly written: readonly string[];
  readonly ending: (typeof ENDINGS)[number][1];
  /** The call that makes it an open transaction. */
  readonly opener: "lock" | "append" | null;
  /** How it reads a list once more without `tx`, after its other reads. */
  readonly look?: (typeof LOOKS)[number];
  /** Runs in the first attempt, after the first read or after all. */
  readonly pause: { readonly isEarly: boolean; readonly wait: () => Promise<unknown> } | null;
}

function updateOf(list: string): Plan {
  return { lists: [list], written: [list], ending: "commit", opener: null, pause: null };
}

export function hotKeys(stage: Stage): Promise<void> {
  return new HotKeyLoad(stage).play();
}

export async function createHotBuckets({ auditor, run }: Stage): Promise<void> {
  const { buckets } = auditor.db;
  const shard = run.shardCount - 1;
  for (const name of BUCKETS) await buckets.create(name, name === JOBS ? { queues: true } : { placement: "single" });
  for (const { name, shard: chosen } of await buckets.list())
    if (BUCKETS.includes(name) && chosen !== shard) await buckets.move(name, { shard });
  await auditor.db.bucket(SEALED).schemas.add(false);
}

class HotKeyLoad {
  readonly #stage: Stage;
  readonly #run: Run;
  readonly #history: ListHistory;
  readonly #tied: TiedKeys;
  readonly #failovers: Failovers;
  readonly #asService = AsyncLocalStorage.snapshot();
  readonly #plainIncrements: Outcome[] = [];
  /** The work that nothing waits for before the audit. */
  readonly #background: Promise<unknown>[] = [];
  /** The shard to which the buckets were sent last. */
  #shard: number;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#run = stage.run;
    this.#shard = stage.run.shardCount - 1;
    this.#history = new ListHistory(stage.run);
    this.#tied = new TiedKeys(stage.run, this.#history);
    this.#failovers = new Failovers(stage, () => this.#shard);
  }

  async play(): Promise<void> {
    const run = this.#run;
    run.expect(...["result", "error", "refusal", "call outside", "plain read"].map((as) => `reads that left: ${as}`));
    run.expect("hot keys: moves", "hot keys: deaths in an attempt", "hot keys: stale reads at a deposed leader");
    run.expect("hot keys: outer reads that lack a commit");
    // The longer a sync takes, the more drafts read pending values.
    Object.assign(run.cluster.world.syncDelayMs, { min: 1, max: run.random.pick([3, 8]) });
    for (const program of this.#stage.programs) this.#failovers.watch(program);
    await Promise.all([
      // The mild phase has no failovers, so a few bursts are enough.
      run.repeat(BURST_PAUSE_MS_MAX, () => (run.phase === "rough" || run.random.chance(0.2)) && this.#burst()),
      run.repeat(12_000, () => this.#move()),
      run.repeat(6_000, () => this.#readAtDeposedLeader()),
    ]);
    await Promise.all(this.#background);
    await this.#audit();
  }

  /** A burst begins only when the last one has ended, or is stuck in an outage. */
  #burst(): Promise<unknown> {
    const { random } = this.#run;
    const favourite = random.pick(HOT_LISTS);
    const mix = random.weighted(MIXES);
    const endMs = this.#run.nowMs + BURST_MS_MAX;
    const series = async (program: Program): Promise<void> => {
      for (let i = 0; i < SERIES_CALLS && this.#run.nowMs < endMs; i++) {
        if (random.chance(mix.plain)) await this.#callPlainly(program, favourite);
        else await this.#transact(program, this.#drawPlan(favourite, mix), random.chance(mix.hasty) ? undefined : {});
      }
    };
    if (random.chance(0.8)) this.#failovers.aim();
    if (random.chance(0.25)) this.#background.push(this.#dieInTurn(favourite));
    const burst = this.#stage.everywhere((program) =>
      Promise.all(Array.from({ length: SERIES_COUNT }, () => series(program))),
    );
    this.#background.push(burst);
    return Promise.race([burst, sleep(ELECTION_MS)]);
  }

  #drawPlan(favourite: string, mix: Mix): Plan {
    const { random } = this.#run;
    const lists = Object.keys(LISTS).filter((list) => list !== favourite && random.chance(0.2));
    lists.splice(random.below(lists.length + 1), 0, favourite);
    const chanceOf = (list: string): number => (list === QUIET_LIST ? QUIET_WRITE_CHANCE : mix.otherWrite);
    const written = lists.filter((list) => random.chance(list === favourite ? 0.95 : chanceOf(list)));
    const pauseMs = random.chance(mix.stall) ? random.pick(STALLS_MS) : 0;
    return {
      lists,
      written,
      ending: random.weighted(ENDINGS),
      opener: random.chance(mix.open) ? random.pick(["lock", "append"] as const) : null,
      look: random.chance(LOOK_CHANCE) ? random.pick(LOOKS) : undefined,
      pause: pauseMs === 0 ? null : { isEarly: random.chance(0.5), wait: () => sleep(pauseMs) },
    };
  }

  // ---- transactions

  /** `options` replace the random ones. */
  async #transact(program: Program, plan: Plan, options?: CallOptions): Promise<ListCall> {
    const call = this.#history.newCall();
    const work = (tx: Transaction): Promise<Step> => this.#attempt(program, tx, plan, call);
    const isResult = (error: Error): boolean =>
      error instanceof Thrown || (plan.ending === "refusal" && error.code === "SCHEMA_VIOLATION");
    const send = (given: CallOptions): Promise<Step> => program.db.transaction(work, given);
    call.outcome = await program.call("hot transaction", `${plan.ending} ${plan.lists}`, send, { isResult, options });
    const { value, error } = call.outcome;
    const last = call.steps.at(-1)!;
    if (error !== undefined && isResult(error))
      this.#history.leave(last, error instanceof Thrown ? "error" : "refusal");
    if (error !== undefined) return call;
    const isRight = value === last && plan.ending !== "error" && plan.ending !== "refusal";
    this.#run.check(isRight, `${call.outcome.label} has returned step ${value.id}, and its last one is ${last.id}`);
    if (last.writes.length === 0 && !last.hasJob) this.#history.leave(last, "result");
    else this.#history.acknowledge(last);
    return call;
  }

  async #attempt(program: Program, tx: Transaction, plan: Plan, call: ListCall): Promise<Step> {
    const { random } = this.#run;
    const { lists, ending, pause } = plan;
    const step = this.#history.newStep(call);
    this.#run.note(`step ${step.id} is attempt ${tx.attempt} of ${ending} ${lists} of ${program.name}`);
    if (ending === "blind") {
      await tx.bucket(HOME).put("blind", step.id);
      return this.#addJob(tx, step);
    }
    if (plan.opener === "lock" && random.chance(0.5)) await tx.lock([lists[0]], { bucket: LISTS[lists[0]] });
    await this.#read(tx, plan, step);
    if (plan.look !== undefined) await this.#look(program, tx, plan, step);
    if (pause?.isEarly === false && tx.attempt === 1) await pause.wait();
    if (plan.opener === "lock") await tx.lock([lists[0]], { bucket: LISTS[lists[0]] });
    if (ending === "result") return step;
    if (ending === "outside") await tx.outside(() => this.#writeOutside(program, step));
    await this.#write(tx, plan, step);
    if (ending === "error") throw new Thrown(`step ${step.id} throws`);
    if (ending === "refusal") await tx.bucket(SEALED).put(step.id, 1);
    return step;
  }

  /** Reads the lists together or one by one, and sometimes the keys that are tied to them before. */
  async #read(tx: Transaction, { lists, pause }: Plan, step: Step): Promise<void> {
    const { random } = this.#run;
    const home = tx.bucket(HOME, { codec: text });
    const readTied = async ({ key, list }): Promise<string | null> =>
      lists.includes(list) && random.chance(0.3) ? ((await home.get(key)) ?? "") : null;
    const readList = async (list: string): Promise<void> => {
      this.#history.read(step, list, (await tx.bucket(LISTS[list], { codec: text }).get(list)) ?? "");
      if (pause?.isEarly === true && tx.attempt === 1 && list === lists[0]) await pause.wait();
    };
    const flag = await readTied(FLAG);
    const counter = await readTied(COUNTER);
    if (random.chance(0.3)) await Promise.all(lists.map(readList));
    else for (const list of lists) await readList(list);
    if (flag !== null) this.#tied.checkFlag(step, flag === "" ? false : flag);
    if (counter !== null) this.#tied.checkCounter(step, Number(counter));
  }

  /** Such a read may lack a commit that the attempt has seen, but then the attempt must not get past `tx.outside`. */
  async #look(program: Program, tx: Transaction, { lists, written, look }: Plan, step: Step): Promise<void> {
    const run = this.#run;
    // A read through `db` is refused if the transaction writes its bucket.
    const isLegal = (list: string): boolean => look !== "db" || (LISTS[list] === SIDE && !written.includes(list));
    const list = lists.find(isLegal);
    if (list === undefined) return;
    const reader = look === "db" ? program : this.#stage.auditor;
    const get = () => reader.start(() => reader.db.bucket(LISTS[list], { codec: text }).get(list));
    const read = (look === "service" ? this.#asService(get) : get()).catch(() => null);
    // While a call through `tx` is open, only the guard can notice the read.
    if (look !== "service") await Promise.all([read, tx.bucket(HOME).get("unused")]);
    const found = await read;
    if (found === null || (found ?? "").startsWith(step.reads.get(list)!)) return;
    run.count("hot keys: outer reads that lack a commit");
    await tx.outside(() => run.fail(`step ${step.id} acts on a read by ${look} that lacks a commit which it has seen`));
  }

  async #write(tx: Transaction, { written, opener }: Plan, step: Step): Promise<void> {
    const { random } = this.#run;
    const home = tx.bucket(HOME, { codec: text });
    for (const list of written) {
      const bucket = tx.bucket(LISTS[list], { codec: text });
      step.writes.push(list);
      if (opener === "append") await bucket.append(list, entryOf(step));
      else await bucket.put(list, step.reads.get(list) + entryOf(step));
    }
    if (written.includes(FLAG.list) && random.chance(0.4)) {
      const ttlMs = random.pick(TTLS_MS);
      this.#tied.writesFlag(step, ttlMs);
      if (ttlMs === 0) this.#tied.checkFlag(step, await home.delete(FLAG.key));
      else await home.put(FLAG.key, step.id, ttlMs === Infinity ? {} : { ttlMs });
    }
    if (written.includes(COUNTER.list) && random.chance(0.4)) {
      this.#tied.increments(step);
      this.#tied.checkCounter(step, (await home.increment(COUNTER.key)) - 1);
    }
    if (random.chance(0.15)) await this.#addJob(tx, step);
  }

  async #addJob(tx: Transaction, step: Step): Promise<Step> {
    step.hasJob = true;
    await tx.queue(QUEUE, { bucket: JOBS }).add(step.id);
    return step;
  }

  /** The attempt reads no list afterwards, so all its reads leave here. */
  #writeOutside(program: Program, step: Step): Promise<unknown> {
    const put = (options: CallOptions) => program.db.bucket(SIDE).put("outside", step.id, options);
    this.#history.leave(step, "call outside");
    return program.call("put outside", `in step ${step.id}`, put);
  }

  // ---- the others on the same keys

  async #callPlainly(program: Program, list: string): Promise<void> {
    const { random } = this.#run;
    const kind = random.pick(["read", "append", "append", "flag", "increment"] as const);
    const bucket = program.db.bucket(kind === "read" || kind === "append" ? LISTS[list] : HOME, { codec: text });
    if (kind === "increment") {
      const increment = (options: CallOptions) => bucket.increment(COUNTER.key, PLAIN_INCREMENT, options);
      return void this.#plainIncrements.push(await program.call("hot increment", COUNTER.key, increment));
    }
    const call = this.#history.newCall();
    const step = this.#history.newStep(call);
    if (kind !== "read") step.writes.push(kind === "flag" ? FLAG.list : list);
    const send = async (options: CallOptions): Promise<unknown> => {
      if (kind === "append") return bucket.append(list, entryOf(step), options);
      if (kind === "read") return this.#history.read(step, list, (await bucket.get(list, options)) ?? "");
      const ttlMs = random.pick(TTLS_MS);
      const batch = bucket.batch().append(FLAG.list, entryOf(step));
      this.#tied.writesFlag(step, ttlMs);
      if (ttlMs === 0) batch.delete(FLAG.key);
      else batch.put(FLAG.key, step.id, ttlMs === Infinity ? {} : { ttlMs });
      return batch.commit({ ...options, atomic: true });
    };
    call.outcome = await program.call(`hot ${kind}`, `in step ${step.id}`, send);
    if (call.outcome.fate !== "done") return;
    if (kind === "read") this.#history.leave(step, "plain read");
    else this.#history.acknowledge(step);
  }

  /** A new program joins a burst, and dies after a read. Its node may not notice that. */
  async #dieInTurn(list: string): Promise<void> {
    const run = this.#run;
    const program = this.#stage.newProgram();
    const death = Promise.withResolvers<unknown>();
    const die = (): Promise<never> => {
      run.count("hot keys: deaths in an attempt");
      if (run.random.chance(0.5)) program.kill();
      else program.process.end();
      death.resolve(null);
      return new Promise(() => undefined);
    };
    await program.connect();
    void program.start(async () => {
      await this.#transact(program, updateOf(list));
      await this.#transact(program, { ...updateOf(list), pause: { isEarly: false, wait: die } });
      program.kill();
      death.resolve(null);
    });
    await death.promise;
  }

  /** The buckets move one after the other, so for a while transactions span two shards. */
  async #move(): Promise<void> {
    const run = this.#run;
    if (run.shardCount === 1 || run.phase !== "rough") return;
    this.#shard = (this.#shard + 1) % run.shardCount;
    for (const name of BUCKETS) {
      try {
        await this.#stage.auditor.db.buckets.move(name, { shard: this.#shard });
        run.count("hot keys: moves");
      } catch (cause) {
        if (!(cause instanceof EnvelopeError) || (cause.retry === "never" && cause.code !== "CONFLICT")) throw cause;
        run.count("hot keys: failed moves");
      }
    }
  }

  /**
   * A leader is frozen and cut off, and its successor acknowledges a write. Then a program that has not heard of this
   * reads at the old leader. That node is elected again before the attempt ends, so only the term shows its mistake.
   */
  async #readAtDeposedLeader(): Promise<void> {
    const run = this.#run;
    if (run.phase !== "rough") return;
    const list = run.random.pick(HOT_LISTS);
    const ending = run.random.pick(["result", "result", "error", "refusal", "outside", "commit"] as const);
    const [reader, writer] = [0, 1].map(() => this.#stage.newProgram(PATIENT, false));
    const transact = (program: Program, plan: Plan) => program.start(() => this.#transact(program, plan, {}));
    // The first call learns the place of the bucket, and opens a session.
    for (const program of [reader, writer]) await program.connect().then(() => transact(program, updateOf(list)));
    const leader = this.#failovers.freezeLeader(reader, writer);
    if (leader !== undefined) {
      const write = transact(writer, updateOf(list));
      await Promise.race([write, sleep(ELECTION_MS)]);
      const wait = () => sleep(ELECTION_MS / 10).then(() => this.#failovers.reelect(leader));
      const { steps, startMs } = await transact(reader, { ...updateOf(list), ending, pause: { isEarly: false, wait } });
      const { outcome } = await write;
      const seen = steps[0]?.reads.get(list);
      if (seen !== undefined && outcome.endMs <= startMs && !this.#history.stepsIn(seen).includes(outcome.value))
        run.count("hot keys: stale reads at a deposed leader");
    }
    reader.kill();
    writer.kill();
  }

  async #audit(): Promise<void> {
    const { db } = this.#stage.auditor;
    const stored = (bucket: string, key: string) => db.bucket(bucket, { codec: text }).get(key);
    const last = this.#history.newStep(this.#history.newCall());
    await sleep(100);
    for (const [list, bucket] of Object.entries(LISTS))
      this.#history.read(last, list, (await stored(bucket, list)) ?? "");
    const counter = Number((await stored(HOME, COUNTER.key)) ?? 0);
    this.#tied.checkFlag(last, (await stored(HOME, FLAG.key)) ?? false);
    this.#tied.checkCounter(last, counter);
    const jobs = await Array.fromAsync(db.queue<string>(QUEUE, { bucket: JOBS }).list("waiting"), (job) => job.value);
    this.#history.audit(last.reads, jobs);
    const [least, most] = [0, 1].map(
      (count) => this.#plainIncrements.filter(({ fate }) => permits(fate, count)).length,
    );
    const plainCount = Math.floor(counter / PLAIN_INCREMENT);
    const doneCount = this.#plainIncrements.length - least;
    this.#run.check(
      plainCount >= doneCount && plainCount <= most,
      `the counter has ${plainCount} plain increments instead of ${doneCount} to ${most}`,
    );
  }
}

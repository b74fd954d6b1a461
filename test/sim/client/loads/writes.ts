/**
 * Plain writes. Each has keys of its own, whose final values say how often it was executed. A shared counter shows
 * that replies and reads are in the order of time.
 */
import type { Bucket, CallOptions } from "../../../../src/client/database.ts";
import { failure } from "../../../../src/server/binary/replies.ts";
import { described, type Outcome, type Program, permits } from "../program.ts";
import { sleep } from "../run.ts";
import type { Stage } from "../stage.ts";

const BUCKET = "0";
const PREFIX = "write/";
const COUNTER = "counter";
/** More than a session has open at once. */
const BURST_SIZE = 140;
/** The cluster forgets a session of this lifetime during an outage of this length. */
const FORGETTING_MS = { session: 1_000, outage: 4_000 };
/** A node needs less than this time to execute a write. */
const EXECUTION_MS = 50;

/** Each leaves 1 in all its keys, and gives 1 as its result. A second execution changes a key or fails. */
const WRITES: Record<string, (bucket: Bucket<number>, keys: string[], options: CallOptions) => Promise<unknown>> = {
  increment: (bucket, [key], options) => bucket.increment(key, 1, options),
  append: (bucket, [key], options) => bucket.append(key, "1", options),
  update: (bucket, [key], options) => bucket.update(key, (count = 0) => count + 1, options),
  "conditional put": (bucket, [key], options) => bucket.put(key, 1, { ...options, ifAbsent: true }).then(() => 1),
  "atomic batch": async (bucket, [one, other], options) => {
    const batch = bucket.batch().increment(one).increment(other);
    const [first, second] = await batch.commit({ ...options, atomic: true });
    return first.value * second.value;
  },
};

export function writes(stage: Stage): Promise<void> {
  return new WriteLoad(stage).play();
}

class WriteLoad {
  readonly #stage: Stage;
  readonly #written: { readonly keys: readonly string[]; readonly outcome: Outcome }[] = [];
  readonly #increments: Outcome<number>[] = [];
  /** The highest value of the counter that any call has returned. */
  #seenCount = 0;
  #keyCount = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async play(): Promise<void> {
    const { run } = this.#stage;
    for (const kind of Object.keys(WRITES)) run.expect(`${kind}: done`, `${kind}: refused`, `${kind}: unknown`);
    run.expect("plain batch: done", "read: done", "writes: open at close", "writes: executed although unknown");
    run.expect("writes: unknown to their node", "vanished programs: idle", "vanished programs: during a write");
    await Promise.all([
      this.#stage.everywhere((program) => run.repeat(350, () => this.#write(program))),
      this.#stage.everywhere((program) => run.repeat(900, () => this.#useAnyOther(program))),
      run.repeat(4_000, () => this.#visit()),
      run.repeat(1_500, () => this.#vanish()),
      this.#outliveSession(),
      this.#keepDoubt(),
    ]);
    await this.#outliveSilence();
    await this.#audit();
  }

  #newKeys(count: number): string[] {
    return Array.from({ length: count }, () => `${PREFIX}${++this.#keyCount}`);
  }

  async #write(program: Program, kind = this.#stage.run.random.pick(Object.keys(WRITES))): Promise<void> {
    const keys = this.#newKeys(kind === "atomic batch" ? 2 : 1);
    const bucket = program.db.bucket<number>(BUCKET);
    const outcome = await program.call(kind, keys[0], (options) => WRITES[kind](bucket, keys, options));
    this.#written.push({ keys, outcome });
    this.#stage.run.check(outcome.fate !== "done" || outcome.value === 1, `${outcome.label} gave ${outcome.value}`);
  }

  #useAnyOther(program: Program): Promise<unknown> {
    return this.#stage.run.random.weighted([
      [20, () => this.#useCounter(program, "read")],
      [20, () => this.#useCounter(program, "increment")],
      [10, () => this.#writeBatch(program)],
      [1, () => this.#burst(program)],
    ])();
  }

  #burst(program: Program): Promise<unknown> {
    this.#stage.faults.order(program, "an answer is lost");
    return Promise.all(Array.from({ length: BURST_SIZE }, () => this.#write(program, "increment")));
  }

  /** A write loses its answer, and is repeated when its session has ended. */
  async #outliveSession(): Promise<void> {
    const { run, faults } = this.#stage;
    const program = this.#stage.newProgram({ sessionTtlMs: FORGETTING_MS.session, timeoutMs: 10_000 });
    await sleep(run.random.below(2_000));
    await program.connect();
    faults.order(program, "an answer is lost before an outage", FORGETTING_MS.outage);
    await program.start(() => Promise.all(["increment", "append"].map((kind) => this.#write(program, kind))));
    await program.close();
  }

  /**
   * A node answers that the outcome of a write is unknown, as after the loss of its leader, and no repetition reaches a
   * node. That answer is then the only sign that the write may have been executed.
   */
  async #keepDoubt(): Promise<void> {
    const { run } = this.#stage;
    const program = this.#stage.newProgram({ timeoutMs: 1_000 });
    await sleep(run.random.below(2_000));
    await program.connect();
    program.onRequest = (link, type, id) => {
      if (type !== "operation") return;
      link.answers.isLost = true;
      run.cluster.scheduler.schedule(EXECUTION_MS, null, () => {
        run.count("writes: unknown to their node");
        link.answer(id, failure("UNKNOWN_OUTCOME", "the leader has changed"));
        program.cutOff(program.settings.timeoutMs);
      });
    };
    if (run.phaseAt(run.nowMs + 2 * program.settings.timeoutMs) === "rough")
      await program.start(() => this.#write(program, "increment"));
    program.kill();
  }

  /** After the faults, a write must succeed although its first connection has gone silent. */
  async #outliveSilence(): Promise<void> {
    const program = this.#stage.newProgram({ silenceMs: 200 });
    await program.connect();
    program.onRequest = (link, type) => {
      if (type !== "operation") return;
      link.answers.isLost = true;
      program.onRequest = () => undefined;
    };
    await program.start(() => this.#write(program, "increment"));
    await program.close();
  }

  /** Each step has a fate of its own. */
  async #writeBatch(program: Program): Promise<void> {
    const keys = this.#newKeys(3);
    const batch = keys.reduce((steps, key) => steps.increment(key), program.db.bucket(BUCKET).batch());
    const whole = await program.call("plain batch", keys[0], (options) => batch.commit(options), { waitMs: 0 });
    for (const [at, key] of keys.entries()) {
      const error = whole.error ?? whole.value[at].error;
      const fate = error === undefined ? "done" : error.retry === "unknown" ? "unknown" : "refused";
      this.#written.push({ keys: [key], outcome: { ...whole, fate, error } });
    }
  }

  async #useCounter(program: Program, kind: "read" | "increment"): Promise<void> {
    const { run } = this.#stage;
    const bucket = program.db.bucket<number>(BUCKET);
    const least = this.#seenCount + Number(kind === "increment");
    const outcome = await program.call(kind, COUNTER, async (options) =>
      kind === "read" ? ((await bucket.get(COUNTER, options)) ?? 0) : bucket.increment(COUNTER, 1, options),
    );
    if (kind === "increment") this.#increments.push(outcome);
    if (outcome.fate !== "done") return;
    run.check(outcome.value >= least, `${outcome.label} gave ${outcome.value}, although ${least} was due`);
    this.#seenCount = Math.max(this.#seenCount, outcome.value);
  }

  /** A new program closes its database while its writes are open. They must end as they would without that. */
  async #visit(): Promise<void> {
    const { run } = this.#stage;
    const program = this.#stage.newProgram();
    await program.connect();
    await program.start(async () => {
      let openCount = 6;
      const calls = Array.from({ length: openCount }, () => this.#write(program).then(() => openCount--));
      await sleep(run.random.below(10));
      if (openCount > 0) run.count("writes: open at close");
      await Promise.all([program.close(), ...calls]);
    });
  }

  /** A new program writes and ends without `close`, as on a serverless host. Its short session may expire in the run. */
  async #vanish(): Promise<void> {
    const { run } = this.#stage;
    const program = this.#stage.newProgram(run.random.chance(0.5) ? { sessionTtlMs: 2_000 } : {});
    await program.connect();
    await program.start(() => this.#write(program));
    const isWriting = run.random.chance(0.5);
    if (isWriting) {
      const [key] = this.#newKeys(1);
      const label = `increment ${key} of ${program.name}`;
      this.#written.push({ keys: [key], outcome: { fate: "unknown", label, startMs: run.nowMs, endMs: Infinity } });
      program.start(() => void Promise.allSettled([program.db.bucket(BUCKET).increment(key)]));
      await sleep(run.random.below(10));
    }
    run.count(`vanished programs: ${isWriting ? "during a write" : "idle"}`);
    program.kill();
  }

  async #audit(): Promise<void> {
    const { run, auditor } = this.#stage;
    await sleep(100);
    const stored = await this.#stage.stored<number>(BUCKET, PREFIX);
    for (const { keys, outcome } of this.#written) {
      const values = keys.map((key) => stored.get(key) ?? 0);
      const isRight = values.every((value) => value === values[0] && permits(outcome.fate, value));
      run.check(isRight, `${described(outcome)} has left ${values.join(" and ")}`);
      if (outcome.fate === "unknown" && values[0] === 1) run.count("writes: executed although unknown");
    }
    const sums = this.#increments.filter(({ fate }) => fate === "done").map(({ value }) => value);
    const most = this.#increments.filter(({ fate }) => fate !== "refused").length;
    const count = (await auditor.db.bucket<number>(BUCKET).get(COUNTER)) ?? 0;
    run.check(new Set(sums).size === sums.length, "two increments of the counter gave the same sum");
    run.check(sums.length <= count && count <= most, `the counter is ${count}, not from ${sums.length} to ${most}`);
  }
}

/**
 * The faults of a run. Some strike at random times. The others are aimed at a request as it leaves, because the time
 * between a commit and its answer is too short to be hit by chance. Each type of request is aimed at equally often.
 */
import type { Link } from "./link.ts";
import type { Program } from "./program.ts";
import { NODE_NAMES, type Run, sleep } from "./run.ts";

const DURATIONS_MS = [10, 10, 40, 150, 400, 1_200];
/** An outage of this length outlasts the default timeout, the leases and the short sessions. */
const LONG_MS = 2_800;
const LONG_CHANCE = 0.08;
/** The mean time between two faults of each kind. */
const PERIOD_MS = { cluster: 1_400, program: 1_200, aimed: 110, mild: 200 };
/** A program has this long to connect again before its next mild fault. */
const MILD_REST_MS = 500;
/** A request is executed within about this time. */
const EXECUTION_MS = 12;

interface Aim {
  readonly program: Program;
  readonly link: Link;
  readonly ms: number;
}

export class Faults {
  readonly #run: Run;
  readonly #programs: Program[] = [];
  readonly #exposed: Program[] = [];
  readonly #seenTypes = new Set<string>();
  /** The next request of each of these types is hit. */
  readonly #aimedTypes = new Set<string>();
  /** The faults that loads have ordered for the next operation of a program. */
  readonly #ordered = new Map<Program, { readonly name: string; readonly ms: number }>();
  readonly #mildFaultMs = new Map<Program, number>();

  readonly #ofCluster: Record<string, (node: string, ms: number) => void> = {
    "a node is killed": (node, ms) => this.kill(node, ms),
    "a node is paused": (node, ms) => this.#run.cluster.nodes[node].pause(ms),
    "a node is partitioned": (node, ms) => this.partition(node, ms),
    "all nodes lose power": (_, ms) => {
      for (const node of NODE_NAMES) this.kill(node, ms, { sector: 0.5 });
    },
  };

  readonly #ofProgram: Record<string, (program: Program, ms: number) => void> = {
    "a program is paused": (program, ms) => program.process.pauseUntil(this.#run.nowMs + ms),
    "a program is cut off": (program, ms) => program.cutOff(ms),
    "all connections of a program go silent": ({ links }) => {
      for (const link of links) link.requests.isLost = link.answers.isLost = true;
    },
  };

  /** These break one connection, and the program can connect again at once. */
  readonly #mild: Record<string, (aim: Aim) => void> = {
    "a request is lost": ({ link }) => {
      link.requests.isLost = true;
      link.cut();
    },
    "a connection breaks behind a request": ({ link }) => link.cut(),
    "an answer is lost": ({ link }) => this.#loseAnswers(link, () => link.cut()),
  };

  readonly #aimed: Record<string, (aim: Aim) => void> = {
    ...this.#mild,
    "an answer never comes": ({ link }) => (link.answers.isLost = true),
    "an answer is lost before an outage": ({ program, link, ms }) => this.#loseAnswers(link, () => program.cutOff(ms)),
    "an answer is late": ({ link, ms }) => link.answers.hold(ms),
    "a request is late": ({ link, ms }) => link.requests.hold(ms),
    "a request outlives its connection": ({ link, ms }) => {
      link.requests.hold(ms);
      link.cut();
    },
    "a node is killed during a request": ({ link, ms }) => {
      // More kills would leave the cluster no time to work.
      if (this.#run.cluster.running.length === NODE_NAMES.length && this.#run.random.chance(0.3))
        this.#later(this.#run.random.fraction() * EXECUTION_MS, () => this.kill(link.node, ms));
    },
  };

  constructor(run: Run) {
    const names = [this.#ofCluster, this.#ofProgram, this.#aimed].flatMap(Object.keys);
    const types = ["operation", "batch", "commit", "settle", "openSession", "addJobs", "workJobs", "finishJob"];
    const others = ["awaitJobs", "awaitElement", "watch", "subscribe", "publish", "setSchedule", "removeSchedule"];
    const ofDrafts = ["permit", "fetch", "submit", "confirm"];
    this.#run = run;
    run.expect(
      ...names.map((name) => `fault: ${name}`),
      ...[...types, ...others, ...ofDrafts].map((type) => `fault at: ${type}`),
    );
  }

  /** Every program loses its connections to a node that dies. Only an exposed one gets faults of its own. */
  add(program: Program, isExposed: boolean): void {
    this.#programs.push(program);
    if (!isExposed) return;
    this.#exposed.push(program);
    program.onRequest = (link, type) => this.#aimAt(program, link, type);
  }

  /** Aims this fault at the program's next operation on a key, if the rough phase has room for it. */
  order(program: Program, name: string, ms = 0): void {
    this.#ordered.set(program, { name, ms });
  }

  /** The rough phase has `rate` times the usual number of faults. */
  async inject(rate: number): Promise<void> {
    const { random } = this.#run;
    const aim = (): void => void this.#aimedTypes.add(random.pickIfAny([...this.#seenTypes]) ?? "");
    await Promise.all([
      this.#during("rough", PERIOD_MS.cluster / rate, () => this.#strike(this.#ofCluster, random.pick(NODE_NAMES))),
      this.#during("rough", PERIOD_MS.program / rate, () =>
        this.#strike(this.#ofProgram, random.pick(this.#connected)),
      ),
      this.#during("rough", PERIOD_MS.aimed / rate, aim),
    ]);
    // The keepalive of TCP ends a broken connection on which the program sends nothing.
    for (const { links } of this.#programs) for (const link of links) if (link.isBroken) link.cut();
    while (this.#run.phase === "recovery") await sleep(PERIOD_MS.mild);
    await this.#during("mild", PERIOD_MS.mild, aim);
  }

  /** It always has the first program, so that it is never empty. */
  get #connected(): Program[] {
    return this.#exposed.filter(({ links }, at) => at === 0 || links.size > 0);
  }

  async #during(phase: string, periodMs: number, strike: () => void): Promise<void> {
    const run = this.#run;
    for (
      let dueMs = run.nowMs + run.random.below(2 * periodMs);
      run.phase === phase;
      await sleep(PERIOD_MS.aimed / 2)
    ) {
      if (run.nowMs < dueMs) continue;
      strike();
      dueMs += run.random.below(2 * periodMs);
    }
  }

  #strike<Victim>(faults: Record<string, (victim: Victim, ms: number) => void>, victim: Victim): void {
    const name = this.#run.random.pick(Object.keys(faults));
    const ms = this.#drawMs();
    this.#record(name, `${victim.name ?? victim}, ${ms} ms`);
    faults[name](victim, ms);
  }

  #aimAt(program: Program, link: Link, type: string): void {
    const { phase, nowMs, random } = this.#run;
    const isRested = nowMs - (this.#mildFaultMs.get(program) ?? 0) >= MILD_REST_MS;
    this.#seenTypes.add(type);
    const ordered = type === "operation" ? this.#ordered.get(program) : undefined;
    if (ordered !== undefined && this.#run.phaseAt(nowMs + ordered.ms) === "rough") {
      this.#ordered.delete(program);
      return this.#hit(ordered.name, type, { program, link, ms: ordered.ms });
    }
    if (!(phase === "rough" || (phase === "mild" && isRested && type !== "hello"))) return;
    if (!this.#aimedTypes.delete(type)) return;
    const name = random.pick(Object.keys(phase === "rough" ? this.#aimed : this.#mild));
    this.#hit(name, type, { program, link, ms: this.#drawMs() });
  }

  #hit(name: string, type: string, aim: Aim): void {
    const { program, link, ms } = aim;
    this.#mildFaultMs.set(program, this.#run.nowMs);
    this.#run.count(`fault at: ${type}`);
    this.#record(name, `${type} of ${program.name} to ${link.node}, ${ms} ms`);
    this.#aimed[name](aim);
  }

  /** A fault ends soon after the rough phase. */
  #drawMs(): number {
    const run = this.#run;
    const isLong = run.random.chance(LONG_CHANCE) && run.phaseAt(run.nowMs + LONG_MS) === "rough";
    const ms = isLong ? LONG_MS : run.random.pick(DURATIONS_MS);
    return run.phaseAt(run.nowMs + ms) === "rough" ? ms : DURATIONS_MS[0];
  }

  #record(name: string, details: string): void {
    this.#run.count(`fault: ${name}`);
    this.#run.note(`FAULT ${name}: ${details}`);
  }

  #later(ms: number, event: () => void): void {
    this.#run.cluster.scheduler.schedule(ms, null, event);
  }

  #loseAnswers(link: Link, end: () => void): void {
    link.answers.isLost = true;
    this.#later(2 * EXECUTION_MS, end);
  }

  /** After a power cut, the programs are not told that their connections have ended before the node is back. */
  kill(name: string, ms: number, survival?: { readonly sector: number }): void {
    const node = this.#run.cluster.nodes[name];
    if (!node.isUp) return;
    const links = this.#programs.flatMap(({ links }) => [...links].filter((link) => link.node === name));
    if (survival === undefined) node.kill();
    else node.crash(survival);
    for (const link of links) this.#later(survival === undefined ? 0 : ms, () => link.cut());
    this.#later(ms, () => this.#run.restart(name));
  }

  /** The programs still reach the node. */
  partition(node: string, ms: number): void {
    const { wire } = this.#run.cluster;
    const directions = NODE_NAMES.flatMap((other) => [
      [node, other],
      [other, node],
    ]);
    for (const [from, to] of directions) wire.block(from, to);
    this.#later(ms, () => {
      for (const [from, to] of directions) wire.heal(from, to);
    });
  }
}

/**
 * All disks are full, as writes alone fill them, and leaders change: they are killed or partitioned, or all nodes lose
 * power at once. Writes may be refused. But as soon as all nodes run and are connected, every node must answer
 * linearizable reads, although there is no more space than before.
 */
import type { Random } from "../../core/random.ts";
import { gather } from "../../core/waiting.ts";
import type { Stage } from "./fault-kinds.ts";
import type { Nemesis } from "./nemesis.ts";
import { drawn, type Range } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";
import { SEGMENT_BYTES } from "../sim-shard.ts";
import { readPage, submit } from "../requests.ts";
import { unexplainedErrors } from "../checks/client-errors.ts";

/** Free space on a disk: from where a leader refuses writes down to where followers accept only urgent entries. */
const ROOM_SEGMENTS: Range = { min: 1.25, max: 1.6 };
/** Space that flushes and compactions free is filled again after this time, as by writes. */
const REFILL_MS = 5;
const FILLING_MS: Range = { min: 20, max: 300 };
const BETWEEN_CHANGES_MS: Range = { min: 10, max: 300 };
const CHANGES_MAX = 3;
const CUT_OFF_MS: Range = { min: 60, max: 200 };
const DOWN_MS: Range = { min: 5, max: 100 };
/** Reads must be answered within this many election timeouts after the last fault. */
const WAIT_ELECTIONS_MAX = 40;
const REPLY_ELECTIONS = 15;
const ASK_AGAIN_MS = 20;
const ROOMY_MS: Range = { min: 50, max: 500 };

export class FullDisks {
  readonly violations: string[] = [];
  readonly #stage: Stage;
  readonly #nemesis: Nemesis;
  #isFull = false;

  constructor(stage: Stage, nemesis: Nemesis) {
    this.#stage = stage;
    this.#nemesis = nemesis;
    this.#fillLater(stage.scheduler.random);
  }

  #later(ms: number, run: () => void): void {
    this.#stage.scheduler.schedule(ms, null, () => {
      if (!this.#nemesis.isOver) run();
    });
  }

  #fillLater(random: Random): void {
    this.#later(drawn(random, ROOMY_MS), () => {
      const fault = this.#stage.faults.next();
      if (fault === null) return this.#fillLater(random);
      this.#stage.trace.note(`nemesis: ${fault.number} all disks are full`);
      const rooms = this.#stage.nodes.map(() => Math.floor(drawn(fault.random, ROOM_SEGMENTS) * SEGMENT_BYTES));
      this.#isFull = true;
      this.#refill(rooms);
      this.#changeLater(fault.random, fault.random.between(1, CHANGES_MAX), FILLING_MS);
    });
  }

  #refill(rooms: readonly number[]): void {
    if (!this.#isFull) return;
    for (const [i, { disk }] of this.#stage.nodes.entries())
      if (disk.freeBytes("") > rooms[i]!) disk.leaveRoom(rooms[i]!);
    this.#later(REFILL_MS, () => this.#refill(rooms));
  }

  #changeLater(random: Random, leftCount: number, delayMs: Range): void {
    this.#later(drawn(random, delayMs), () => {
      this.#changeLeader(random);
      if (leftCount > 1) return this.#changeLater(random, leftCount - 1, BETWEEN_CHANGES_MS);
      this.#later(CUT_OFF_MS.max, () => this.#expectReads(random));
    });
  }

  #changeLeader(random: Random): void {
    const leader = this.#stage.nodes.find((node) => node.isLeader);
    const dice = random.fraction();
    if (dice < 0.2) {
      for (const node of this.#stage.nodes) if (node.isUp) this.#nemesis.powerCut(node, drawn(random, DOWN_MS));
    } else if (leader === undefined) return;
    else if (dice < 0.6) this.#nemesis.powerCut(leader, drawn(random, DOWN_MS));
    else {
      this.#nemesis.isolate([leader]);
      this.#later(drawn(random, CUT_OFF_MS), () => this.#stage.wire.healAll());
    }
  }

  /** Checks that every node answers a read of every shard. */
  #expectReads(random: Random): void {
    this.#stage.wire.healAll();
    const questions = this.#stage.nodes.flatMap((node) =>
      (node.coordinator?.status.shards() ?? []).map(({ shard }) => ({ node, shard })),
    );
    const answered = (): void => {
      this.#stage.trace.note("nemesis: reads go on, and there is room again");
      this.#isFull = false;
      for (const { disk } of this.#stage.nodes) disk.giveRoom();
      this.#fillLater(random);
    };
    const deadlineMs = this.#stage.scheduler.nowMs + WAIT_ELECTIONS_MAX * this.#stage.shape.electionMs;
    gather(
      questions.length,
      (i, done) => this.#ask(questions[i]!.node, questions[i]!.shard, deadlineMs, done),
      answered,
    );
  }

  #ask(node: SimNode, shard: number, deadlineMs: number, answered: () => void): void {
    const { process, coordinator } = node;
    const again = (): void => this.#later(ASK_AGAIN_MS, () => this.#ask(node, shard, deadlineMs, answered));
    if (this.#stage.scheduler.nowMs > deadlineMs) {
      const rooms = this.#stage.nodes.map(({ disk }) => disk.freeBytes(""));
      this.violations.push(
        `${node.name} answers no read of shard ${shard} while disks are full: ${rooms.join()} bytes are free`,
      );
      return;
    }
    if (process === null || coordinator === null) return again();
    let isOver = false;
    const finish = (isAnswer: boolean): void => {
      if (isOver) return;
      isOver = true;
      if (isAnswer) this.#later(0, answered);
      else again();
    };
    const count = readPage("0", shard, { after: null, examineMax: 1, pattern: null, mode: "count" });
    this.#stage.scheduler.schedule(0, process, () =>
      submit(count, coordinator, (result) => {
        this.violations.push(...unexplainedErrors("plain", result, this.#stage.nodes));
        finish(result.kind !== "error");
      }),
    );
    // Its process may have ended by then.
    this.#later(REPLY_ELECTIONS * this.#stage.shape.electionMs, () => finish(false));
  }
}

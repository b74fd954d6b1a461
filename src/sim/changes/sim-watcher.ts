/**
 * A client with one watch. It reads slowly at times, and resumes on another node after a failure or without a reason.
 */
import { PREFIX_FIELDS } from "../../cluster/changes/token-format.ts";
import type { RunningWatch, WatchedChange } from "../../cluster/changes/watching.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import type { Scheduler, SimProcess } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";
import { eventText, WATCHED_BUCKET } from "./logged-changes.ts";
import { errorResult, type Result } from "../../record/result.ts";

interface Visit {
  readonly node: SimNode;
  readonly process: SimProcess | null;
  running: RunningWatch | null;
}

export class SimWatcher {
  eventCount = 0;
  /** Null until the watch has begun. */
  #token: string | null = null;
  readonly #scheduler: Scheduler;
  readonly #prefix: string;
  readonly #violations: string[];
  readonly #judge: (result: Result) => void;
  /** The events received for each key. */
  readonly #events = new Map<string, string[]>();
  #visit: Visit | null = null;
  #isReading = true;

  constructor(scheduler: Scheduler, prefix: string, violations: string[], judge: (result: Result) => void) {
    this.#judge = judge;
    this.#scheduler = scheduler;
    this.#prefix = prefix;
    this.#violations = violations;
  }

  /** `other`: the node to go to if it needs one. */
  step(other: SimNode, isCalm: boolean): void {
    const { random } = this.#scheduler;
    const visit = this.#visit;
    if (visit === null || visit.node.process !== visit.process || (!isCalm && random.chance(0.005))) {
      this.#moveTo(other);
    } else if (this.#isReading) this.#isReading = isCalm || !random.chance(0.02);
    else if (random.chance(0.2)) {
      this.#isReading = true;
      this.#scheduler.schedule(0, visit.process, () => visit.running?.resume());
    }
  }

  /** Whether the watch has received all its events. Any difference other than missing last events is a violation. */
  hasAll(logged: ReadonlyMap<string, readonly string[]>): boolean {
    let hasAll = true;
    for (const key of new Set([...logged.keys(), ...this.#events.keys()])) {
      const expected = key.startsWith(this.#prefix) ? (logged.get(key) ?? []) : [];
      const got = this.#events.get(key) ?? [];
      const wrong = got.findIndex((event, i) => event !== expected[i]);
      if (wrong >= 0) this.#violations.push(`a watch got "${got[wrong]}" for ${key}; the log has "${expected[wrong]}"`);
      hasAll &&= got.length === expected.length;
    }
    return hasAll;
  }

  #moveTo(node: SimNode): void {
    const { coordinator, process } = node;
    if (coordinator === null) return;
    this.#leave();
    const visit: Visit = { node, process, running: null };
    this.#visit = visit;
    this.#scheduler.schedule(0, process, () => {
      if (this.#visit === visit) visit.running = this.#watch(coordinator, visit);
    });
  }

  #leave(): void {
    const visit = this.#visit;
    this.#visit = null;
    if (visit !== null) this.#scheduler.schedule(0, visit.process, () => visit.running?.stop());
  }

  #watch(coordinator: Coordinator, visit: Visit): RunningWatch {
    const query = { key: utf8(this.#prefix), isPrefix: true, since: this.#token, withPrevious: true };
    return coordinator.changes.watch(coordinator.buckets.ref(WATCHED_BUCKET.name), query, {
      mayLeave: () => this.#isReading && this.#visit === visit,
      page: (changes, token) => this.#take(changes, token),
      failed: (code, message) => {
        this.#judge(errorResult(code, message));
        if (this.#visit === visit) this.#visit = null;
      },
    });
  }

  #take(changes: readonly WatchedChange[], pageToken: string): void {
    if (this.#token === null) {
      // Writes do not wait for the watches, so each goes back to the start of the feed.
      this.#token = pageToken.split("-").fill("0", PREFIX_FIELDS).join("-");
      return this.#leave();
    }
    for (const { type, key, previous, value, version, token } of changes) {
      const events = this.#events.getOrInsert(text(key), []);
      events.push(eventText(type, previous && text(previous), value && text(value), version));
      this.#token = token;
      this.eventCount += 1;
      // The program restarts in the middle of a page.
      if (this.#scheduler.random.chance(0.01)) return this.#leave();
    }
    this.#token = pageToken;
  }
}

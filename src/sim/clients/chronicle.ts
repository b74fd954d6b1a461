/**
 * The simulator's check of snapshots and history. One writer makes numbered steps, each after the answer to the one
 * before: step n sets a bit of key n mod 8, which can be repeated safely. Half of the keys are in a bucket with a
 * history. Readers check that
 *
 *   - a moment shows the steps up to some n and no others, with all that were acknowledged before it and none begun
 *     after it
 *   - it shows the same later, by get and by scan, and a durable one is never gone
 *   - the history shows the same at the stamp of a released moment, and is never gone
 *   - a read at the present time gives the same when it is repeated
 *   - the versions of a key have no gaps
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Moment, PastView } from "../../cluster/moments/moments.ts";
import { worstOf } from "../../cluster/moments/pin-commands.ts";
import { EMPTY_BYTES, utf8 } from "../../core/bytes/bytes.ts";
import { firstStampAt, laterStamp, type Stamp, stampNumber } from "../../core/stamp.ts";
import { gather } from "../../core/waiting.ts";
import { CommandType } from "../../record/command-format.ts";
import { encodeBit } from "../../record/strings/part-format.ts";
import { OK, type Result } from "../../record/result.ts";
import { takeMoment, type Task, type Tasks } from "../tasks.ts";
import { WHOLE_SCAN, working, write, writing } from "../requests.ts";

const KEPT = { name: "13" };
const KEYS = Array.from({ length: 8 }, (_, i) => utf8(`chronicle${i}`));
const KEPT_PLACES = [1, 3, 5, 7];
/** Longer than any jump of a clock. */
const LONG_MS = 100 * 86_400_000;
const BACKWARDS = { ...WHOLE_SCAN, prefix: utf8("chronicle"), isReverse: true, entriesMax: 8, bytesMax: 65_536 };

interface Seen {
  readonly moment: Moment;
  readonly isDurable: boolean;
  readonly stepCount: number;
}

export class Chronicle {
  readonly #tasks: Tasks;
  /** The keys alternate between them. */
  readonly #buckets: readonly { readonly name: string }[];
  #doneCount = 0;
  readonly #seen: Seen[] = [];

  constructor(tasks: Tasks, plainBucket: string) {
    this.#tasks = tasks;
    this.#buckets = [{ name: plainBucket }, KEPT];
  }

  tasks(): readonly Task[] {
    return [this.#write(), this.#read(), this.#read()];
  }

  *#write(): Task {
    while (!this.#tasks.isClosing) {
      const [bucket, key] = [this.#buckets[this.#doneCount % 2]!, KEYS[this.#doneCount % KEYS.length]!];
      const bit = encodeBit(Math.floor(this.#doneCount / KEYS.length), 1);
      const result = yield write(bucket.name, writing(CommandType.setBit, key, bit));
      if (result.kind !== "error") this.#doneCount += 1;
    }
  }

  /** After the last fault a reader must get one more moment. Then it reads its first moment again. */
  *#read(): Task {
    while ((yield working((node) => node.buckets.alter(KEPT.name, { historyMs: LONG_MS }))).kind === "error");
    let first: Seen | null = null;
    for (let isLast = false; !isLast; ) {
      const mayEnd = this.#tasks.isClosing;
      const seen = yield* this.#take();
      if (seen === null) continue;
      isLast = mayEnd;
      first ??= seen;
      this.#seen.push(seen);
      const dice = this.#tasks.random.below(10);
      if (dice === 0) yield* this.#scanAgain(this.#tasks.random.chance(0.5) ? seen : first);
      if (seen !== first)
        yield (node, waiter) => {
          node.moments.releaseSoon(seen.moment);
          waiter.resolve(0, OK);
        };
      if (dice === 1) yield* this.#readHistory(this.#tasks.random.pick(this.#seen));
      if (dice === 2) yield* this.#readVersions();
      if (dice > 7) yield* this.#readPresentTwice(seen.moment.stamp);
    }
    if (first !== null) yield* this.#scanAgain(first);
  }

  *#take(): Task<Seen | null> {
    const isDurable = this.#tasks.random.chance(0.5);
    const leastCount = this.#doneCount;
    const moment = yield* takeMoment({ leaseMs: isDurable ? LONG_MS : 3_000, isDurable });
    if (moment === null) return null;
    const mostCount = this.#doneCount + 1;
    const counts = yield* this.#get([...KEYS.keys()], (node) => node.moments.at(moment.stamp), isDurable);
    if (counts === null) return null;
    const stepCount = counts.reduce((sum, count) => sum + count);
    if (counts.some((count, place) => count !== stepsOf(place, stepCount)))
      this.#wrong(moment.stamp, `shows a step without an earlier one: ${counts}`);
    if (stepCount < leastCount || stepCount > mostCount)
      this.#wrong(moment.stamp, `shows ${stepCount} steps, not ${leastCount} to ${mostCount}`);
    this.#tasks.work.moments += 1;
    return { moment, isDurable, stepCount };
  }

  *#scanAgain({ moment, isDurable, stepCount }: Seen): Task {
    let shardCount = 1;
    let found = 0;
    for (const bucket of this.#buckets) {
      for (let shard = 0; shard < shardCount; shard++) {
        const result = yield (node, waiter) => {
          shardCount = node.status.shardCount;
          node.moments.at(moment.stamp).scan(bucket, shard, BACKWARDS, waiter, 0);
        };
        if (isDurable) this.#mustBeKept(result);
        if (result.kind !== "entries") return;
        for (const { value } of result.entries) found += bitCount(value);
      }
    }
    if (found !== stepCount) this.#wrong(moment.stamp, `showed ${stepCount} steps, and now ${found}`);
  }

  *#readHistory({ moment: { stamp }, stepCount }: Seen): Task {
    const counts = yield* this.#get(KEPT_PLACES, (node) => node.moments.history(stamp), true);
    if (counts?.some((count, i) => count !== stepsOf(KEPT_PLACES[i]!, stepCount)))
      this.#wrong(stamp, `had ${stepCount} steps, but the history shows ${counts}`);
  }

  /** The time is a little ahead, like that of a client with a fast clock. */
  *#readPresentTwice(notBefore: Stamp): Task {
    let stamp: Stamp | null = null;
    const view = (node: Coordinator): PastView => {
      stamp ??= laterStamp(notBefore, firstStampAt(node.wallMs() + this.#tasks.random.below(100)));
      return node.moments.history(stamp);
    };
    const before = yield* this.#get(KEPT_PLACES, view, true);
    const after = yield* this.#get(KEPT_PLACES, view, true);
    if (before !== null && after !== null && before.join() !== after.join())
      this.#wrong(stamp!, `has changed in the history from ${before} to ${after}`);
  }

  *#readVersions(): Task {
    const key = KEYS[this.#tasks.random.pick(KEPT_PLACES)]!;
    const result = yield (node, waiter) =>
      node.moments.versions(KEPT, key, { before: null, entriesMax: 100 }, waiter, 0);
    this.#mustBeKept(result);
    const counts = result.kind === "entries" ? result.entries.map(({ value }) => bitCount(value)) : [];
    const hasGap = counts.some((count, i) => i > 0 && count !== counts[i - 1] && count + 1 !== counts[i - 1]);
    if (hasGap) this.#tasks.violations.push(`the versions of a key have a gap: ${counts}`);
  }

  /** The steps that each of these keys shows; null after an error. */
  *#get(places: readonly number[], view: (node: Coordinator) => PastView, isKept: boolean): Task<number[] | null> {
    const counts: number[] = [];
    const outcome = yield (node, waiter) => {
      const get = (i: number, done: (result: Result) => void): void => {
        const resolve = (_: number, result: Result): void => {
          if (isKept) this.#mustBeKept(result);
          counts[i] = bitCount(result.kind === "stamped" ? result.value : EMPTY_BYTES);
          waiter.judge?.(result);
          done(result);
        };
        view(node).get(this.#buckets[places[i]! % 2]!, KEYS[places[i]!]!, false, { resolve }, 0);
      };
      gather(places.length, get, (results) => waiter.resolve(0, worstOf(results)));
    };
    return outcome.kind === "error" ? null : counts;
  }

  #mustBeKept(result: Result): void {
    if (result.kind === "error" && result.code === "HISTORY_GONE")
      this.#tasks.violations.push(`a kept moment is gone: ${result.message}`);
  }

  #wrong(stamp: Stamp, what: string): void {
    this.#tasks.violations.push(`the moment ${stampNumber(stamp)} ${what}`);
  }
}

/** How many of the first steps concern the key at this place. */
function stepsOf(place: number, stepCount: number): number {
  return Math.floor((stepCount + KEYS.length - 1 - place) / KEYS.length);
}

function bitCount(bytes: Uint8Array): number {
  return bytes.reduce((sum, byte) => sum + byte.toString(2).replaceAll("0", "").length, 0);
}

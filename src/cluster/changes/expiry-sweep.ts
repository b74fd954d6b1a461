/**
 * Makes expiry visible in one shard that this node leads. The shard reports expired keys to listeners itself. For keys
 * of buckets with a feed, the sweep proposes `noteExpiry`. One bounded round is under way at a time. Main thread only.
 */
import { awaited, awaitedAll, run, type Waiting } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import { type Done, errorAmong } from "../../record/result.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { Answer } from "../link/shard-questions.ts";
import { NO_BYTES, Write } from "../api/write.ts";

/** The pause between two rounds while there is more to do. */
const PAUSE_MS = 2;

export class ExpirySweep {
  readonly #group: ShardGroup;
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher;
  #isRunning = false;

  constructor(group: ShardGroup, clock: Clock, dispatcher: Dispatcher) {
    this.#group = group;
    this.#clock = clock;
    this.#dispatcher = dispatcher;
  }

  get hasFeeds(): boolean {
    return this.#group.hasFeeds;
  }

  run(): void {
    if (this.#isRunning || !this.#group.accepting) return;
    this.#isRunning = true;
    run(this.#sweep(), (hasMore) => {
      this.#isRunning = false;
      if (hasMore) this.#clock.after(PAUSE_MS, () => this.run());
    });
  }

  /** Returns whether another sweep should follow soon. */
  *#sweep(): Waiting<boolean> {
    const nowMs = Math.floor(this.#group.admission!.settledMs());
    const answer = yield* awaited<Answer>((done) => this.#group.ask({ type: "sweep", nowMs }, done));
    if (answer.type !== "swept") return false;
    this.#group.hasFeeds = answer.hasFeeds;
    const results = yield* awaitedAll(answer.keys, (key, done: Done) => {
      const write = new Write().set(CommandType.noteExpiry, rangeOf(key), NO_BYTES);
      write.bucket = answer.bucket;
      this.#dispatcher.submitOwn(this.#group.shard, write.copy(), done);
    });
    return answer.hasMore && errorAmong(results) === undefined;
  }
}

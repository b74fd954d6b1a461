/**
 * Direct reads of a whole bucket that wait for the program's earlier writes to it, as a request would. A waiting read
 * counts against the limits of open calls and has the timeout of one, and `close` lets it finish. Main thread.
 */
import { deadlineError } from "../client/transport/retry-policy.ts";
import type { RetryingCaller } from "../client/transport/retrying-caller.ts";
import type { NodeCore } from "../node/node-core.ts";
import type { EmbeddedChannel } from "./embedded-channel.ts";

/** Without `isInOrder`, only a request can keep the order. `timeoutMs` is the time that the wait has left. */
export type FollowingRead<Value> = (isInOrder: boolean, timeoutMs: number) => Promise<Value>;

type Wake = (isInOrder: boolean) => void;

export class DirectFollowers {
  readonly #caller: RetryingCaller;
  readonly #waiting = new Set<Wake>();

  constructor(core: NodeCore, caller: RetryingCaller) {
    this.#caller = caller;
    // The session of a failed database forgets its followers. Their requests then get the failure.
    core.onFailure(() => {
      for (const wake of this.#waiting) wake(false);
    });
  }

  /** Calls `read` when the open writes to the bucket have been answered. Null if the read needs a request. */
  follow<Value>(channel: EmbeddedChannel, bucket: string, read: FollowingRead<Value>): Promise<Value> | null {
    const { admission, openCalls, isClosing } = this.#caller;
    if (isClosing || !channel.isReady || admission.isQueueing || !admission.enters(0)) return null;
    return openCalls.requesting(this.#admitted(channel, bucket, read));
  }

  async #admitted<Value>(channel: EmbeddedChannel, bucket: string, read: FollowingRead<Value>): Promise<Value> {
    const caller = this.#caller;
    const deadline = caller.deadline({});
    let wake!: Wake;
    const isInOrder = await deadline.until<boolean>((finish) => {
      wake = finish;
      this.#waiting.add(wake);
      channel.session.pending.afterWrites(bucket, (awaitsWrites) => wake(!awaitsWrites), "andIndexes");
    });
    this.#waiting.delete(wake);
    deadline.release();
    // The read ends, or enters again as a request, before `close` can see that no call is open.
    caller.admission.leave(0);
    if (isInOrder === null) throw deadlineError(deadline, false, null);
    const timeoutMs = deadline.remainingMs;
    const rest = (): Promise<Value> => read(isInOrder, timeoutMs);
    return await (caller.isClosed ? caller.openCalls.resume({ timeoutMs }, rest) : rest());
  }
}

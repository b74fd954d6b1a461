/** The answer to the read `queues`. Any thread. */
import { blob, flag, list, record, u64, type ValueOf } from "../core/bytes/message-fields.ts";

const QUEUE = record({ name: blob, waiting: u64, delayed: u64, running: u64, failed: u64 });

export const QUEUE_REPORT = record({
  /** False while the shard is still counting. Then the list is empty, and the next read continues the count. */
  isCounted: flag,
  queues: list(QUEUE, 36),
});
export type QueueReport = ValueOf<typeof QUEUE_REPORT>;

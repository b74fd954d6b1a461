/**
 * Delays the reply to PUBLISH while all receivers of the message are behind and are catching up. So a publisher that is
 * faster than the network waits, and its subscribers stay. One receiver that keeps up ends the wait, and slow ones
 * cause it only once, because a subscriber must not hold up the others. Main thread only.
 */
import type { Publication } from "../../cluster/changes/changes-frame-format.ts";
import type { Clock } from "../../env/clock.ts";
import type { Channels } from "./channels.ts";
import type { SharedMessages } from "./message-queue.ts";

/** Publishers wait only while the messages of all receivers take this share of `outputBytesMax`. */
const PACED_SHARE = 1 / 8;
/** A receiver with less to read keeps up. */
const BEHIND_BYTES = 64 * 1024;
const POLL_MS = 4;
/** Receivers are slow if they read less than this together during so many polls, which is about a second. */
const PROGRESS_BYTES_MIN = 1024 * 1024;
const PROGRESS_POLLS = 250;

interface Port {
  readonly messaging: { readonly channels: Channels; readonly messages: SharedMessages };
  readonly settings: { readonly outputBytesMax: number };
  readonly clock: Clock;
}

export function afterReceivers(
  { messaging: { channels, messages }, settings, clock }: Port,
  sent: Publication,
  done: () => void,
): void {
  const isCrowded = (): boolean => messages.heldBytes > PACED_SHARE * settings.outputBytesMax;
  if (!isCrowded()) return done();
  const receivers = channels.receivers(sent);
  const queues = receivers.flatMap((receiver) => receiver.messages ?? []);
  if (queues.length < receivers.length) return done();
  const sentBytes = (): number => queues.reduce((sum, queue) => sum + queue.sentBytes, 0);
  let earlierBytes = sentBytes();
  let pollCount = 0;
  const poll = (): void => {
    if (++pollCount % PROGRESS_POLLS === 0) {
      if (sentBytes() - earlierBytes < PROGRESS_BYTES_MIN) for (const queue of queues) queue.isSlow = true;
      earlierBytes = sentBytes();
    }
    const areBehind = queues.every(({ byteCount }) => byteCount > BEHIND_BYTES);
    if (areBehind && queues.some(({ isSlow }) => !isSlow) && isCrowded()) clock.after(POLL_MS, poll);
    else done();
  };
  poll();
}

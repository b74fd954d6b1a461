/**
 * The messages that one connection publishes. A message is held until all earlier commands are answered, so a
 * subscriber finds the earlier writes. Later commands may start meanwhile (pipeline-order.ts).
 *
 * A client that has gone gets no answers, and its last commands may be dropped. A command that still succeeds proves
 * that those before it have run, so it releases their messages. Main thread only.
 */
import type { Publication } from "../../cluster/changes/changes-frame-format.ts";
import type { ConnectedClient } from "../command-api/command-client.ts";
import { afterReceivers } from "../messages/publisher-pace.ts";
import type { ReplyStream } from "./reply-stream.ts";
import { isAtOrBefore, nextTag } from "./slot-ring.ts";

/** After so many bytes, the next publishing command waits for all answers. So the pace applies at least this often. */
const HELD_BYTES_MAX = 256 * 1024;

interface Held {
  readonly deliver: () => void;
  /** The messages belong to a transaction that has written, so they leave even if the client goes. */
  readonly isCommitted: boolean;
}

export class ClientOutbox {
  /** Whether it needs the outcomes of commands: `advance`, or `succeeded` once the client has gone. */
  isWaiting = false;
  readonly #client: ConnectedClient;
  readonly #replies: ReplyStream;
  /** By the tags of their commands. */
  #held: Map<number, Held> | null = null;
  /** The tag of the last publishing command, and the bytes of such commands since none was unanswered. */
  #lastTag: number | null = null;
  #byteCount = 0;
  /** After `close`, the first command that is not known to have run. */
  #doubtfulTag: number | null = null;

  constructor(client: ConnectedClient, replies: ReplyStream) {
    this.#client = client;
    this.#replies = replies;
  }

  /** Whether all publishing commands are answered. */
  get isEmpty(): boolean {
    return this.#lastTag === null || !this.#replies.isOpen(this.#lastTag);
  }

  get isFull(): boolean {
    return this.#byteCount >= HELD_BYTES_MAX && !this.isEmpty;
  }

  /** The command with this tag is going to publish. */
  expect(tag: number, byteCount: number): void {
    this.#byteCount = byteCount + (this.isEmpty ? 0 : this.#byteCount);
    this.#lastTag = tag;
  }

  /** Executes a PUBLISH outside of a transaction. The bytes of the message are only lent. */
  publish(message: Publication): void {
    const tag = this.#client.defer();
    const { channel, payload } = message;
    this.expect(tag, channel.length + payload.length);
    if (tag === this.#replies.firstTag) return this.send(message, tag);
    const owned = { ...message, channel: new Uint8Array(channel), payload: new Uint8Array(payload) };
    this.inTurn(tag, false, () => this.send(owned, tag));
  }

  /** Calls `deliver` as soon as the command with this tag is the first without an answer. */
  inTurn(tag: number, isCommitted: boolean, deliver: () => void): void {
    if (tag === this.#replies.firstTag) return deliver();
    this.#held ??= new Map();
    this.#held.set(tag, { deliver, isCommitted });
    this.isWaiting = true;
    if (isCommitted) this.#releaseThrough(tag);
  }

  /**
   * Sends a message now, and answers its PUBLISH. Only the last command waits for slow receivers. Otherwise the
   * messages behind it would be held, and those of later scripts could pass them.
   */
  send(message: Publication, tag: number): void {
    const client = this.#client;
    const count = client.port.messaging.channels.publish(message);
    client.share.worked(count);
    const answer = (): void => client.answer(tag, (reply) => reply.integer(count));
    if (this.#lastTag !== this.#replies.firstTag) return answer();
    this.#byteCount = HELD_BYTES_MAX;
    afterReceivers(client.port, message, answer);
  }

  advance(): void {
    while (this.#deliver(this.#replies.firstTag));
  }

  /** The commands get no more answers. */
  close(): void {
    this.#doubtfulTag ??= this.#replies.firstTag;
    for (const [tag, { isCommitted }] of this.#held ?? []) if (isCommitted) this.#releaseThrough(tag);
  }

  /** Has an effect only after `close`. A stale read proves nothing, because it may pass writes. */
  succeeded(tag: number): void {
    if (this.#client.session.read.mode !== "stale") this.#releaseThrough(tag);
  }

  /** After `close`, sends the messages up to this command. */
  #releaseThrough(tag: number): void {
    if (this.#doubtfulTag === null) return;
    for (; isAtOrBefore(this.#doubtfulTag, tag); this.#doubtfulTag = nextTag(this.#doubtfulTag))
      this.#deliver(this.#doubtfulTag);
    // A later command may have succeeded before this one was decided.
    this.#deliver(tag);
  }

  /** Returns false if this command has no held messages. */
  #deliver(tag: number): boolean {
    const held = this.#held;
    const next = held?.get(tag);
    if (held === null || next === undefined) return false;
    held.delete(tag);
    // A delivery answers its command, which must not lead here again.
    this.isWaiting = false;
    next.deliver();
    this.isWaiting = held.size > 0;
    return true;
  }
}

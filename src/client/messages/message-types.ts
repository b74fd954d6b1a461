/** The interface of published messages. They use the channels of the Redis port. Types only. */
import type { Codec } from "../codec-interface.ts";
import type { AsJson, CallOptions, NameIfJsonChanges, PlainJson } from "../entry-types.ts";

export interface PublishOptions<T> extends CallOptions {
  /** For rights, the channel counts as a key of this bucket (default: "0"). All buckets share the channels. */
  readonly bucket?: string | { readonly name: string };
  /** Converts values to bytes and back: `json()` (the default), `text`, `bytes`, or a codec of your own. */
  readonly codec?: Codec<T>;
}

/**
 * `timeoutMs` applies only to the start of the subscription. `signal` ends the loop with CancelledError. The loop calls
 * the callbacks between two messages and awaits them. If one throws, the loop ends with that error.
 */
export interface SubscribeOptions<T> extends PublishOptions<T> {
  /**
   * Called when messages may have been lost: after a lost connection, a lost link between nodes, or because the loop
   * was too slow. The subscription is in place at that time, so this is the moment to read the present state.
   */
  readonly onMissed?: () => unknown;
  /** Gets each message that the codec refuses, which the loop skips. The default is one warning. */
  readonly onInvalid?: (error: unknown, payload: Uint8Array) => unknown;
}

export interface Message<T> {
  readonly channel: string;
  readonly value: T;
}

export interface Subscription<T> extends AsyncIterableIterator<Message<T>>, Disposable {
  /** Resolves once the subscription has begun. It receives the messages that are published after that. */
  readonly ready: Promise<void>;
  /** Ends the subscription and its loop. Leaving the loop or closing the database does the same. */
  close(): void;
}

export interface DatabaseMessages {
  /**
   * Sends a message to the present subscribers of a channel on all nodes. It is not stored, and never sent twice: if
   * the connection is lost meanwhile, the call rejects with UNKNOWN_OUTCOME.
   */
  publish<T>(channel: string, value: T, options?: PublishOptions<T>): Promise<void>;
  /** With the codec `json`, a Date arrives as a string. */
  subscribe<T>(channel: NameIfJsonChanges<T>, options?: PlainJson<SubscribeOptions<T>>): Subscription<AsJson<T>>;
  /** Delivers the messages of a channel, each at most once. It returns by itself after a lost connection. */
  subscribe<T = unknown>(channel: string, options?: SubscribeOptions<T>): Subscription<T>;
}

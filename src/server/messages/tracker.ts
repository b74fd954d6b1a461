/** One connection with CLIENT TRACKING ON: its options, and the receiver of its invalidations. Main thread only. */
import { Push, type Receiver } from "./push.ts";

export interface TrackingOptions {
  /**
   * Which keys are tracked: all that are read, those chosen or not excluded by CLIENT CACHING, or all with some
   * prefixes.
   */
  readonly mode: "default" | "optin" | "optout" | "bcast";
  /** Its own writes are not reported. */
  readonly noLoop: boolean;
  readonly redirect: Receiver | null;
}

export interface TrackedPrefix {
  readonly prefix: Uint8Array;
  readonly tracker: Tracker;
}

const REDIRECT_CHANNEL = "__redis__:invalidate";

export class Tracker {
  readonly client: Receiver;
  options: TrackingOptions;
  readonly prefixes: TrackedPrefix[] = [];
  /** The names of its keys in the table (tracked-keys.ts). */
  readonly names = new Set<string>();
  /** The buckets that it has read since everything was last invalidated. */
  readonly readBuckets = new Set<string>();
  /** With NOLOOP: how many notices of its own writes are still to come, by the key's name. */
  readonly ownWrites = new Map<string, number>();
  /** CLIENT CACHING was given for the next command or transaction. */
  isCachingChosen = false;
  isRedirectBroken = false;

  constructor(client: Receiver, options: TrackingOptions) {
    this.client = client;
    this.options = options;
  }

  /** Whether the client may cache what the present command reads. */
  get isCaching(): boolean {
    return this.isCachingChosen === (this.options.mode === "optin");
  }

  /** Counts one expected notice off; false if none was expected. */
  takeOwnWrite(name: string): boolean {
    const count = this.ownWrites.get(name) ?? 0;
    if (count > 1) this.ownWrites.set(name, count - 1);
    else this.ownWrites.delete(name);
    return count > 0;
  }

  /** Null stands for all keys. */
  invalidate(keys: readonly Uint8Array[] | null): void {
    const { redirect } = this.options;
    const receiver = redirect ?? this.client;
    if (redirect?.isGone === true) {
      this.isRedirectBroken = true;
      if (this.client.session.version === 3) this.client.push(new Push("tracking-redir-broken", redirect.id));
    } else if (receiver.session.version === 3) receiver.push(new Push("invalidate", keys));
    else if (redirect?.isSubscribed === true) redirect.push(new Push("message", REDIRECT_CHANNEL, keys));
  }
}

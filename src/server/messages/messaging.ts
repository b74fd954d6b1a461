/** The sources of the messages that a port sends without a request. Main thread only. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";
import type { ClientPortSettings } from "../port/settings.ts";
import type { Channels } from "./channels.ts";
import { KeyspaceNotifications } from "./keyspace-notifications.ts";
import type { SharedMessages } from "./message-queue.ts";
import { Monitors } from "./monitors.ts";
import type { NodeMessages } from "./node-messages.ts";
import { publishSwitches } from "./sentinel-places.ts";
import { Tracking } from "./tracking.ts";

export class Messaging {
  readonly messages: SharedMessages;
  readonly channels: Channels;
  readonly tracking: Tracking;
  readonly monitors = new Monitors();
  readonly #notifications: KeyspaceNotifications;

  constructor(coordinator: Coordinator, clock: Clock, { messages, channels }: NodeMessages) {
    this.messages = messages;
    this.channels = channels;
    publishSwitches(coordinator, this.channels);
    this.tracking = new Tracking(coordinator, clock);
    this.#notifications = new KeyspaceNotifications(coordinator, this.channels);
  }

  configure({ notifyKeyspaceEvents, trackedKeysMax }: ClientPortSettings): void {
    this.#notifications.configure(notifyKeyspaceEvents);
    this.tracking.keys.limit(trackedKeysMax);
  }

  close(): void {
    this.#notifications.configure("");
  }
}

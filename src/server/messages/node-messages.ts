/**
 * The channels of a node, and the messages that wait for their subscribers. An embedded database has them before it
 * opens a port, and its program and the clients of that port hear each other. Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { MemoryAccount } from "../../core/memory-pool.ts";
import { STOPPED_MS } from "../port/client-memory.ts";
import type { ClientPortSettings } from "../port/settings.ts";
import { Channels } from "./channels.ts";
import { SharedMessages } from "./message-queue.ts";

type MessageSettings = Pick<ClientPortSettings, "outputBytesMax" | "clientMemoryBytes">;

const OF_NODES = new WeakMap<Coordinator, NodeMessages>();

export class NodeMessages {
  readonly channels: Channels;
  readonly messages = new SharedMessages(this);
  /** Those of the port, once there is one. */
  settings: MessageSettings;
  readonly #account: MemoryAccount;

  private constructor({ changes, memory }: Coordinator, settings: MessageSettings) {
    this.channels = new Channels(changes);
    this.settings = settings;
    this.#account = memory.open("connection");
    memory.shedMessages = (dueMs) => this.messages.dropStill(dueMs - STOPPED_MS);
  }

  /** The one instance of a node, from now on with these settings. */
  static of(coordinator: Coordinator, settings: MessageSettings): NodeMessages {
    const known = OF_NODES.get(coordinator) ?? new NodeMessages(coordinator, settings);
    OF_NODES.set(coordinator, known);
    known.settings = settings;
    return known;
  }

  get bytesMax(): number {
    return this.settings.clientMemoryBytes;
  }

  /** Counts waiting messages in the node's pool; a negative number gives them back. */
  addShared(byteCount: number): void {
    this.#account.settle(this.#account.outputBytes + byteCount, 0);
  }
}

/**
 * Decides whether a command may start before the earlier ones of its connection are answered. There are two paths to
 * the keys, and each keeps its own order:
 *
 *   direct   the coordinator. It is the cheaper path, but it takes no scripts, and it lets a write wait for an earlier
 *            read of several keys.
 *   queue    a queue of scripts. Commands on keys may *join* it (joined-keys.ts), and then share its commits.
 *
 * Invariant: all unanswered commands of a connection are on one path. So a change of the path waits for all answers,
 * and a pipeline that needs the queue stays on it. Messages need neither path (client-outbox.ts). Main thread only.
 */
import { BLOCKING_FORMS } from "../../cluster/waits/blocking-forms.ts";
import { unreachable } from "../../core/assert.ts";
import { isQuorum } from "../../core/bucket-kinds.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { ConnectedClient } from "../command-api/command-client.ts";
import { type CommandInfo, keysIn, runsAsScript } from "../command-api/command-info.ts";
import { selectsSameBucket } from "../commands/admin/buckets.ts";
import { ARGUMENTS_AT_ONCE } from "../commands/keys/gather.ts";
import type { ClientTransactions } from "./client-transactions.ts";
import { mayJoin } from "./joined-keys.ts";
import type { ClientOutbox } from "./client-outbox.ts";

/** After so many commands that do not need the queue, a pipeline returns to the direct path. */
const JOINED_MAX = 128;

/** How a command is ordered among those of its connection. */
export type Role =
  | "read"
  | "write"
  | "script"
  | "message"
  /** It neither sees nor changes what other commands do. */
  | "local"
  /** It takes the direct path, and waits until the held messages have left. */
  | "other"
  /** It waits for the earlier answers, and later commands wait for its own. */
  | "exclusive";

export interface OrderedClient extends ConnectedClient {
  readonly transactions: ClientTransactions;
  readonly outbox: ClientOutbox;
}

export class PipelineOrder {
  /** The path of the running command, and of all unanswered ones. */
  isQueued = false;
  #joinsLeft = 0;
  readonly #client: OrderedClient;
  readonly #input: { readonly hasMore: boolean };

  constructor(client: OrderedClient, input: { readonly hasMore: boolean }) {
    this.#client = client;
    this.#input = input;
  }

  roleOf(entry: CommandInfo, request: RequestArguments): Role {
    // The keys of a long command stay in the parser while they are submitted in portions (gather.ts).
    if (request.count > ARGUMENTS_AT_ONCE) return "exclusive";
    if (entry.exclusive === true) {
      if (entry.name === "exec") return this.#roleOfExec();
      return entry.selectsBucket === true && selectsSameBucket(this.#client, request) ? "local" : "exclusive";
    }
    if (runsAsScript(entry, request)) return "script";
    if (!entry.isOnKeys) return entry.order ?? "other";
    if (entry.collection !== undefined && mayBlock(entry, request)) return "other";
    return entry.isWrite ? "write" : "read";
  }

  /** Called while earlier commands are unanswered. Returns false if this one must wait for their answers. */
  admit(role: Role): boolean {
    const client = this.#client;
    switch (role) {
      case "read":
      case "write":
        if (this.isQueued) return this.#joins;
        if (role === "read" || client.coordinator.clients.queuedCount(client.session.ordering) === 0) return true;
        // The direct path holds back commands of this connection, so each further write would need its own sync.
        if (!this.#mayJoin) return true;
        this.#joinsLeft = JOINED_MAX;
        return false;
      case "script":
        return this.isQueued;
      case "message":
        return this.#mayHoldMessages;
      case "local":
        return true;
      case "other":
        return !this.isQueued && client.outbox.isEmpty;
      case "exclusive":
        return false;
      default:
        return unreachable(role);
    }
  }

  /** Chooses the path of a command whose handler runs next. */
  begin(role: Role, entry: CommandInfo, request: RequestArguments): void {
    if (role === "script") {
      this.isQueued = true;
      this.#joinsLeft = JOINED_MAX;
    } else if (role === "read" || role === "write") {
      // Reads at the head of a pipeline need no sync, and a lone write has nothing to share its own with.
      if (this.#client.unansweredCount === 0) this.isQueued = role === "write" && this.#joins && this.#input.hasMore;
      if (this.#joinsLeft === 0) return;
      const readsSeveral = this.isQueued && role === "read" && keysIn(entry, request).length > 1;
      this.#joinsLeft = readsSeveral ? JOINED_MAX : this.#joinsLeft - 1;
    } else if (role === "other" || role === "exclusive") this.isQueued = false;
  }

  /** Watches need their answers first, and commands that are not about keys have effects outside of both paths. */
  #roleOfExec(): Role {
    const { queue, watches } = this.#client.transactions;
    if (queue === null || !queue.isOnData || watches !== null) return "exclusive";
    if (queue.publishes && !this.#mayHoldMessages) return "exclusive";
    if (queue.hasScript) return this.#mayJoin ? "script" : "exclusive";
    return queue.writes ? "write" : "read";
  }

  get #joins(): boolean {
    return this.#joinsLeft > 0 && this.#mayJoin;
  }

  get #mayJoin(): boolean {
    const { transactions, session } = this.#client;
    const isPlain = transactions.open === null && session.levels.writeLevel !== "all";
    return isPlain && mayJoin(this.#client, session.bucket);
  }

  /** In a quorum bucket, a write that succeeds proves nothing about those before it (client-outbox.ts). */
  get #mayHoldMessages(): boolean {
    const { outbox, session } = this.#client;
    return !outbox.isFull && session.bucket.id !== 0 && !isQuorum(session.bucket.settings);
  }
}

function mayBlock({ name }: CommandInfo, request: RequestArguments): boolean {
  if (!BLOCKING_FORMS.has(name)) return false;
  if (!name.startsWith("xread")) return true;
  for (let at = 1; at < request.count; at++) if (request.word(at) === "block") return true;
  return false;
}

/**
 * The blocking command of one RESP connection (cluster/waits/). The connection takes no other command meanwhile. While
 * the command is blocked it has no slot among the replies: messages and invalidations pass it, and the wait does not
 * count as the time of an operation. Main thread only.
 */
import { BLOCKING_FORMS } from "../../cluster/waits/blocking-forms.ts";
import { TIMED_OUT, type WaitEvents, type WaitingCall } from "../../cluster/waits/waits.ts";
import { replyBytes } from "../../record/collections/reply-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { argsOf } from "../command-api/collection-command.ts";
import type { ConnectedClient, WaitingCommand } from "../command-api/command-client.ts";
import { type CommandInfo, keysIn } from "../command-api/command-info.ts";
import { judge } from "../command-api/command-rights.ts";
import { ReplyShape, writeResult } from "../command-api/reply-shape.ts";

/** The memory of an awaited key, here and at its leader, besides the copies of its bytes. */
const KEY_BYTES = 1024;
const KEY_COPIES = 4;

const UNBLOCKED = errorResult("INVALID_ARGUMENT", "UNBLOCKED client unblocked via CLIENT UNBLOCK");
const REVOKED = errorResult("FORBIDDEN", "the rights that this command needs were revoked while it was waiting");
/** The connection closes without a reply, as it does when Redis stops. */
const DROPPED = errorResult("CANCELLED", "the connection has ended");
const REDIRECTED = errorResult("CANCELLED", "the slot has left this node");

export interface WaitingClient extends ConnectedClient {
  wait: WaitingCommand | null;
  onBlocked(): void;
}

export class ClientWait implements WaitEvents, WaitingCommand {
  readonly heldBytes: number;
  readonly #client: WaitingClient;
  readonly #entry: CommandInfo;
  readonly #request: RequestArguments;
  readonly #isSilent: boolean;
  readonly #call: WaitingCall;
  /** Null once the command has been blocked. */
  #tag: number | null;
  /** The reply for REDIRECTED. */
  #redirect = "";

  /** Returns false if the command has to run as an ordinary one. `isAlone`: it is no part of a pipeline. */
  static start(client: WaitingClient, entry: CommandInfo, request: RequestArguments, isAlone: boolean): boolean {
    const row = entry.collection!;
    if (!BLOCKING_FORMS.has(entry.name) && row.consumer === undefined) return false;
    const { session, transactions, coordinator } = client;
    const { ordering, bucket } = session;
    const args = argsOf(entry.name, request);
    // A look would cut a pipeline, and a stale one could miss entries.
    const looksFirst = isAlone && session.read.mode !== "stale";
    const mayWait = !transactions.isGathering && transactions.open === null;
    const call = mayWait ? coordinator.waits.prepare({ ordering, bucket, args, looksFirst }) : null;
    if (call === null) {
      coordinator.waits.noteConsumer(transactions.bucket, { row, args });
      return false;
    }
    const wait = new ClientWait(client, entry, request.detached(), call);
    client.wait = wait;
    call.start(wait);
    return true;
  }

  private constructor(client: WaitingClient, entry: CommandInfo, request: RequestArguments, call: WaitingCall) {
    this.#client = client;
    this.#entry = entry;
    this.#request = request;
    this.#call = call;
    this.#tag = client.defer(true);
    this.#isSilent = client.session.replies === "off" || client.session.replies === "skip";
    this.heldBytes = KEY_COPIES * request.bytes.length + KEY_BYTES * request.count;
  }

  get isBlocked(): boolean {
    return this.#tag === null;
  }

  unblock(withError: boolean): void {
    this.#call.stop(withError ? UNBLOCKED : TIMED_OUT);
  }

  redirect(error: string): void {
    this.#redirect = error;
    this.#call.stop(REDIRECTED);
  }

  /** The client has gone, or the node stops. */
  drop(): void {
    this.#call.stop(DROPPED);
  }

  rightsChanged(): void {
    const { login, bucketName, coordinator } = this.#client;
    if (judge(login.principal, bucketName, this.#entry, this.#request, coordinator) !== "allowed")
      this.#call.stop(REVOKED);
  }

  blocked(): void {
    this.#client.answer(this.#tag!, () => undefined);
    this.#tag = null;
    this.#client.onBlocked();
  }

  ended(result: Result): void {
    const client = this.#client;
    const wasBlocked = this.isBlocked;
    client.wait = null;
    if (client.isGone) return;
    const isSent = result !== DROPPED && !this.#isSilent;
    client.answer(
      this.#tag ?? client.defer(true),
      (reply) => {
        if (!isSent) return;
        if (result === REDIRECTED) reply.error(this.#redirect);
        else writeResult(reply, ReplyShape.plain, result, 0);
      },
      result.kind === "reply" ? replyBytes(result.reply) : 0,
    );
    // The write that has woken the command has used up the invalidation of its keys.
    if (wasBlocked && this.#entry.isRead && client.tracker?.isCaching === true)
      client.tracker.invalidate(keysIn(this.#entry, this.#request).map((at) => this.#request.view(at)));
  }
}

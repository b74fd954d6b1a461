/** Connects RESP commands to the functions of server/admin/. Main thread only. */
import { EnvelopeError } from "../../../core/errors.ts";
import { type RecordedAct, UNRECORDED } from "../../access/recorded-act.ts";
import type { Done, Task } from "../../admin/actor.ts";
import { errorText, LoginActor } from "../../admin/login-actor.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { type ReplyValue, replyLater, status } from "../../command/replies.ts";

/** The intake records an act before its arguments are parsed, so that malformed acts are in the audit log too. */
class RecordedActor extends LoginActor {
  override record(_task: Task, next: (act: RecordedAct) => void): void {
    next(UNRECORDED);
  }
}

/** The actor of the running command. A command whose row does not mark it as an act needs a plain LoginActor to act. */
export function actorOf(client: ConnectedClient): LoginActor {
  return new RecordedActor(client, client.session.bucket.name);
}

/** Reserves the place of the reply. The returned function sends the error, or the value in its shape (default: OK). */
export function replyOutcome<Value = null>(
  client: ConnectedClient,
  shape: (value: Value) => ReplyValue = () => status("OK"),
): Done<Value> {
  const answer = replyLater(client);
  return (outcome) =>
    outcome instanceof EnvelopeError ? answer(errorText(outcome), null) : answer(null, shape(outcome));
}

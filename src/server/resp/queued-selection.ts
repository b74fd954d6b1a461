/**
 * SELECT and USE between MULTI and EXEC. EXEC runs all handlers at once, so the bucket is looked up when the command is queued.
 * Main thread only.
 */
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { bucketName } from "../access/bucket-name.ts";
import type { ConnectedClient } from "../command/command-client.ts";
import { numberedBucket, whenDone } from "../admin/bucket-steps.ts";
import { type Done, replyLater, status } from "../command/replies.ts";
import { noPermission } from "../command/texts.ts";
import type { CommandQueue } from "./command-queue.ts";

/** Answers the queued command. A missing or forbidden bucket fails the transaction, whose writes would go to the wrong one. */
export function queueSelection(client: ConnectedClient, queue: CommandQueue, request: RequestArguments): void {
  const { coordinator, login } = client;
  const answer = replyLater(client);
  const isNumber = request.word(0) === "select";
  const name = isNumber ? NUMBERED_BUCKETS[Number(request.integer(1) ?? -1)] : bucketName(request.view(1));
  // As in Redis, an invalid argument is an error of this command alone, at EXEC.
  if (name === undefined || name === null) return answer(null, status("QUEUED"));
  const chosen = (): string => (isNumber ? numberedBucket(coordinator, name).name : name);
  const found: Done = (error) => {
    const isSeen = login.principal.sees(chosen());
    if (!isSeen) login.refused("select", chosen(), "command");
    const problem = isSeen ? error : noPermission("command", "select");
    if (problem !== null) queue.isSpoiled = true;
    answer(problem, status("QUEUED"));
  };
  queue.bucket = chosen();
  coordinator.buckets.lookUp(name, whenDone(found), 0);
}

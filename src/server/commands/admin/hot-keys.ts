/** BUCKET HOTKEYS: the hottest keys of a bucket and the number of its distinct keys in use, as JSON. */
import { visibleJson } from "../../../core/text/visible-text.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { bucketName } from "../../admin/bucket-name.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { INVALID_BUCKET_NAME } from "../../command/texts.ts";
import { whenDone } from "../../admin/bucket-steps.ts";
import { type Done, replyLater } from "../../command/replies.ts";

/** What a report costs its user's share of the node. */
const COST_MICROS = 1000;

export function hotKeys(client: ConnectedClient, request: RequestArguments): void {
  const name = bucketName(request.view(2));
  if (name === null) return client.replyError(INVALID_BUCKET_NAME);
  const { coordinator, share } = client;
  share.shares.charge(share.tenant, COST_MICROS);
  const answer = replyLater(client);
  const found: Done = (error) => {
    if (error !== null) answer(error, null);
    else
      void coordinator.status.keyUse.report(name).then((report) => answer(null, visibleJson(JSON.stringify(report))));
  };
  coordinator.buckets.lookUp(name, whenDone(found), 0);
}

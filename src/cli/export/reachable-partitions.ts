/** `export --partial`: finds the partitions of a quorum bucket of which an owner can be reached. */
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { PARTITION_COUNT } from "../../core/levels.ts";
import { ringOf } from "../../core/reports/ring-view.ts";
import { replyText } from "../resp/reply.ts";
import { RespClient } from "../resp/resp-client.ts";

/**
 * It asks over RESP, because the client would repeat a refused scan until its timeout.
 * Any other failure is left to the scan, which reports it.
 */
export async function reachablePartitions(targets: readonly Target[], bucket: string): Promise<number[]> {
  using client = new RespClient({ targets });
  const connection = await client.connection();
  // USE could create a bucket, and the list of buckets needs a majority.
  const report = await connection.request(["REPORT", "FIGURES"]);
  if (report.kind === "error")
    throw new EnvelopeError("INVALID_ARGUMENT", `the server refuses: ${report.code} ${report.message}`);
  if (ringOf(JSON.parse(replyText(report)!))?.buckets.some(({ name }) => name === bucket) !== true)
    throw new EnvelopeError("NO_BUCKET", `--partial needs a quorum bucket, and there is none called '${bucket}'`);
  const partitions = Array.from({ length: PARTITION_COUNT }, (_, partition) => partition);
  const scans = partitions.map((partition) => ["SCAN", "0", "COUNT", "1", "PARTITION", String(partition)]);
  const [, , ...replies] = await connection.pipeline([["USE", bucket], ["READ", "LEVEL", "one"], ...scans]);
  return replies.flatMap((reply, partition) =>
    reply.kind === "error" && reply.code === "NOQUORUM" ? [] : [partition],
  );
}

/**
 * Reads a quorum bucket for a backup. It has no log in which a moment could be pinned, so its rows come from a scan at
 * the level QUORUM. They include every write that was confirmed at QUORUM or ALL before the scan began.
 */
import { restOfScan, scanPages, wireScan } from "../../client/scan.ts";
import { scannedRows } from "../../tools/backup/parts.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import type { ScanRequest } from "../../wire/binary-request-format.ts";
import { toolCaller } from "../load/session-writer.ts";
import { DEFAULT_TIMES } from "../resp/resp-client.ts";
import { type RetryOptions, withRetries } from "../../env/retries.ts";
import type { Target } from "../../client/target.ts";

export async function* quorumRows(
  task: RetryOptions,
  targets: readonly Target[],
  bucket: string,
): AsyncGenerator<readonly Row[]> {
  const caller = await toolCaller({ ...task, ...DEFAULT_TIMES, targets, bucket });
  let scan: ScanRequest = { ...wireScan(bucket, {}), level: "quorum" };
  const open = () => scanPages(caller, scan, { signal: task.signal });
  let pages = open();
  // The client gives up at once if too few replicas answer, but a tool waits for them.
  const nextPage = () =>
    pages.next().catch((cause: unknown) => {
      // A generator that has thrown reports its end, which a retry would take for the end of the bucket.
      pages = open();
      if (!(cause instanceof EnvelopeError) || cause.code !== "NO_QUORUM") throw cause;
      caller.nodes.channelThat(() => true)?.close("the next target is tried");
      throw new EnvelopeError("UNAVAILABLE", `bucket ${bucket}: ${cause.message}`);
    });
  try {
    for (let page = await withRetries(task, nextPage); !page.done; page = await withRetries(task, nextPage)) {
      scan = restOfScan(scan, page.value.at(-1)?.key ?? null, 0) ?? scan;
      yield scannedRows(page.value);
    }
  } finally {
    await pages.return();
    await caller.close();
  }
}

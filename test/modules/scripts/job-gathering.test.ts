/** The wait of a queue for the clients that it has answered. */
import { expect, test } from "bun:test";
import { JobGathering } from "../../../src/modules/scripts/ports/job-gathering.ts";
import { StillClock } from "../../cluster/leading-group.ts";

test("two queues of a bucket wait for the same change, and do not wake each other", () => {
  const gathering = new JobGathering(new StillClock());
  const woken: string[] = [];
  gathering.change(() => woken.push("old queue"));
  gathering.change(() => woken.push("new queue"));
  expect(woken).toEqual([]);
  gathering.wake();
  gathering.wake();
  expect(woken).toEqual(["old queue", "new queue"]);
});

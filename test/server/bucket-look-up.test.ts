/** What a command about one bucket asks of the catalog. */
import { EnvelopeError } from "../../src/core/errors.ts";
import { runCatching } from "../../src/core/waiting.ts";
import { OWN_PROCESS } from "../../src/server/binary/guard.ts";
import { expect, test } from "bun:test";
import type { BinaryReply } from "../../src/wire/binary-reply-format.ts";
import { actorOf, bucketRequest, failureOf } from "../../src/server/binary/bucket-requests.ts";
import { FakeCoordinator } from "./fake-coordinator.ts";
import { exchange, startPort } from "./started-port.ts";

test("USE and BUCKET INFO look up that name alone", async () => {
  const coordinator = new FakeCoordinator();
  const server = startPort({ bucketsCreateByUse: false }, { coordinator });
  const none = "-ERR no such bucket 'nowhere'\r\n";
  expect(await exchange(server.port, "USE nowhere\r\nBUCKET INFO nowhere\r\n")).toBe(none + none);
  expect(await exchange(server.port, "BUCKET INFO 3\r\n")).toContain("$4\r\nname\r\n$1\r\n3\r\n");
  expect(coordinator.looks).toEqual(["nowhere", "nowhere", "3"]);
  server.stop();
});

test("so does the description of a bucket in the binary protocol", () => {
  const coordinator = new FakeCoordinator();
  const replies: BinaryReply[] = [];
  for (const bucket of ["3", "nowhere"]) {
    const request = { type: "describeBucket", deadlineMs: 0, bucket, countKeys: false } as const;
    const actor = actorOf({ coordinator, guard: OWN_PROCESS, isAnswered: () => false }, request);
    runCatching(bucketRequest(actor, request), (outcome) =>
      replies.push(outcome instanceof EnvelopeError ? failureOf(request, outcome) : outcome),
    );
  }
  expect(replies).toMatchObject([
    { type: "buckets", buckets: [{ name: "3", id: 4 }] },
    { type: "error", code: "NO_BUCKET" },
  ]);
  expect(coordinator.looks).toEqual(["3", "nowhere"]);
});

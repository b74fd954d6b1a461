/** Requests to S3 have the signatures that release 0.10.0 made with its own code. */
import { afterEach, expect, setSystemTime, spyOn, test } from "bun:test";
import { sendToS3 } from "../../src/tools/backup/locations/s3-request.ts";

const STORE = { endpoint: new URL("http://127.0.0.1:9000/base/"), region: "r", accessKeyId: "a", secretAccessKey: "s" };

afterEach(() => setSystemTime());

test.each([
  [
    { method: "GET", path: "b/", query: { prefix: "a b/ü*", "list-type": "2" } },
    "",
    "2ff4c2b6410621b41c20a5f999ed3878a03767d0ada2b5dec66cf23839e67b53",
  ],
  [
    { method: "PUT", path: "b/a b+(x)!/ü//y", body: new Uint8Array(3) },
    "token",
    "76859757372eb054c3b1fa681e59bc19a5b6e264cf5a20c96f53cd86792ca819",
  ],
])("%j is signed", async (request, sessionToken, signature) => {
  setSystemTime(1_700_000_000_000);
  using sent = spyOn(globalThis, "fetch").mockResolvedValue(new Response(""));
  await sendToS3({ ...STORE, sessionToken }, request, 60_000);
  expect(sent.mock.calls[0][1].headers.authorization).toEndWith(`Signature=${signature}`);
});

/** FLUSHALL when some buckets cannot be emptied. */
import { expect, test } from "bun:test";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { startPort } from "../started-port.ts";

test("it empties all other buckets, names the failed one, and ignores a dropped one", async () => {
  const server = startPort();
  const peer = new RespPeer(server.port);
  using cleanUp = new DisposableStack();
  cleanUp.defer(() => server.stop());
  cleanUp.defer(() => void peer.socket.destroy());
  // FLUSHALL works on fewer buckets than these at once.
  const others = Array.from({ length: 40 }, (_, i) => `other${i}`);
  for (const name of ["dropped", "failed", ...others])
    await peer.ask(`BUCKET CREATE ${name}`, `USE ${name}`, "SET k v");
  const { buckets } = server.coordinator;
  const renew = buckets.renew.bind(buckets);
  buckets.renew = function* (name) {
    if (name === "dropped") throw new EnvelopeError("NO_BUCKET", "no such bucket");
    if (name === "failed") throw new EnvelopeError("UNAVAILABLE", "no leader");
    yield* renew(name);
  };

  expect(await peer.ask("FLUSHALL")).toBe("TRYAGAIN no leader (this concerns failed; the other buckets are emptied)");
  for (const name of others) expect(await peer.ask(`USE ${name}`, "GET k")).toBe("nil");
});

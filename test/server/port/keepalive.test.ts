/** The system probes the clients of a node that have been silent for `keepAliveMs`. */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { open } from "../../../src/embedded.ts";
import { keepaliveSeconds, SHOWS_KEEPALIVE } from "../../keepalive-timer.ts";
import { until } from "../../until.ts";

test.if(SHOWS_KEEPALIVE).each([
  [{}, 60],
  [{ keepAliveMs: 900_000 }, 900],
])("with the settings %j, both ports probe after %d s", async (settings, seconds) => {
  await using db = await open({ path: ":memory:" });
  const { client, http } = await db.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0", ...settings });
  for (const address of [client, http]) {
    const port = Number(address.split(":").at(-1));
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect");
    expect(await until(() => keepaliveSeconds(port, socket.localPort))).toBeWithin(seconds - 30, seconds + 1);
    socket.destroy();
  }
});

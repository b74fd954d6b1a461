/** An HTTP port over the fake coordinator, on a free local port. */
import type { Network } from "../../src/env/network.ts";
import { RealClock } from "../../src/env/real-clock.ts";
import { RealNetwork } from "../../src/env/network/real-network.ts";
import type { Access } from "../../src/server/access/access.ts";
import type { HttpNode, NodeStatus } from "../../src/server/http/http-node.ts";
import { HttpPort } from "../../src/server/http-port.ts";
import { type StartedPort, startPort } from "./started-port.ts";
import { HTTP_MODULES } from "../../src/node/http-modules.ts";

export interface StartedHttp {
  readonly address: string;
  readonly clients: StartedPort;
  stop(): void;
}

export function startHttp(
  access: Access,
  status: () => NodeStatus,
  { port = 0, network = new RealNetwork(new RealClock()) as Network } = {},
): StartedHttp {
  const clients = startPort({}, { access });
  const settings = { hasTls: false, clientTls: "off", hosts: [], corsOrigins: [], sessionMs: 60_000 };
  try {
    const http = new HttpPort({ port: clients.clientPort, settings, status } as HttpNode, HTTP_MODULES);
    const listener = network.listen(`127.0.0.1:${port}`, (connection) => http.accept(connection));
    const stop = (): void => {
      listener.close();
      http.close();
      http.end();
      clients.stop();
    };
    return { address: `127.0.0.1:${listener.port}`, clients, stop };
  } catch (cause) {
    clients.stop();
    throw cause;
  }
}

/** Records the requests of the TypeScript clients in this process. */
import { spyOn } from "bun:test";
import { SocketChannel } from "../../../src/client/transport/socket-channel.ts";
import { EmbeddedChannel } from "../../../src/embedded/embedded-channel.ts";

const OF_TRANSACTIONS = /^(begin|step|commit|rollback|lock|addJobs|findIn|fetch|submit|confirm)$/;

/** `take` returns the types of the requests of transactions since its last call. Permits are asked only once. */
export function sentRequests(): { take(): string[] } & Disposable {
  const types: string[] = [];
  const spies = [SocketChannel, EmbeddedChannel].map(({ prototype }) => {
    const { send } = prototype;
    return spyOn(prototype, "send").mockImplementation(function (request, sink) {
      if (OF_TRANSACTIONS.test(request.type)) types.push(request.type);
      return send.call(this, request, sink);
    });
  });
  return {
    take: () => types.splice(0),
    [Symbol.dispose]() {
      for (const spy of spies) spy.mockRestore();
    },
  };
}

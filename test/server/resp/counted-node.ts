/** A node with one shard in this process, whose syncs are counted. */
import type { OpenOptions, ServeOptions } from "../../../src/embedded.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { serve } from "../http/served.ts";

/** Runs its arguments as a command. `RespPeer` splits at spaces, so it has none. */
export const CALL = "return(redis.call(unpack(ARGV)))";

export function times<Item>(count: number, items: (i: number) => Item[]): Item[] {
  return Array.from({ length: count }, (_, i) => items(i)).flat();
}

export async function countedNode(ports: Partial<ServeOptions> = {}, options: Partial<OpenOptions> = {}) {
  // No batch ends early, and none is taken for stuck, because the machine is slow.
  const served = await serve({ scriptStallMs: 1000, ...ports }, { shards: 1, workers: 0, ...options });
  const peers = new DisposableStack();
  const connect = (): RespPeer => peers.use(new RespPeer(Number(served.client.split(":")[1])));
  const peer = connect();
  await peer.ask("SET first 1");
  const figure = async (name: string): Promise<number> =>
    Number(new RegExp(`^${name}:(\\d+)`, "m").exec(await peer.ask("INFO"))![1]);
  const syncCount = async (): Promise<number> =>
    Number(/^\w*log_sync_duration_seconds_count\S* (\d+)/m.exec((await served.ask("GET /metrics")).text)![1]);
  return {
    database: served.database,
    peer,
    connect,
    figure,
    /** Sends the commands with one write. */
    async pipeline(commands: readonly string[], through: RespPeer = peer) {
      const before = await syncCount();
      through.send(...commands);
      return { replies: await through.take(commands.length), syncCount: (await syncCount()) - before };
    },
    async [Symbol.asyncDispose](): Promise<void> {
      peers.dispose();
      await served.database.close();
    },
  };
}

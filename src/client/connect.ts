/** Opens a database over the network. Runs on Bun, Node and Deno. */
import { isAddress } from "../core/address.ts";
import { RetryingCaller } from "./transport/retrying-caller.ts";
import { ChannelDatabase } from "./channel-database.ts";
import type { Database } from "./database.ts";
import { InvalidArgumentError } from "./errors.ts";
import { checkedList } from "./keys.ts";
import { checkOptions } from "./known-options.ts";
import { openSocketChannel } from "./transport/open-socket.ts";
import { type ConnectOptions, settingsOf } from "./settings.ts";

/**
 * Connects to a cluster through any of its nodes. Rejects with UNAVAILABLE if none of the given nodes can be reached,
 * and with BAD_CREDENTIALS if they refuse the user.
 */
export async function connect(options: ConnectOptions): Promise<Database> {
  checkOptions("connect", options);
  if (options.tls !== undefined) checkOptions("tls", options.tls);
  for (const node of checkedList(options.nodes, "nodes")) {
    if (!isAddress(node)) throw new InvalidArgumentError(`${JSON.stringify(node)} is not host:port`);
  }
  const settings = settingsOf(options);
  const caller = await RetryingCaller.connect(settings, (address, events) =>
    openSocketChannel(settings, address, events),
  );
  return new ChannelDatabase(caller);
}

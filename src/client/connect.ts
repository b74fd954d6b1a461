/** Opens a database over the network. Runs on Bun, Node and Deno. */
import { isAddress } from "../core/address.ts";
import { optionsOfUrl } from "./transport/connect-url.ts";
import type { Database } from "./database.ts";
import { InvalidArgumentError } from "./errors.ts";
import { checkedDuration, checkedList } from "./keys.ts";
import { checkOptions, mergedOptions } from "./known-options.ts";
import { type ConnectOptions, settingsOf } from "./settings.ts";

/**
 * Connects to a cluster through any of its nodes. Rejects with UNAVAILABLE if none of the given nodes can be reached,
 * and with BAD_CREDENTIALS if they refuse the user.
 */
export function connect(options: ConnectOptions): Promise<Database>;
/** Connects to `envelopedb://user:password@host:9001,host2:9001`, or with TLS to `envelopedbs://…`. */
export function connect(url: string | URL, options?: Partial<ConnectOptions>): Promise<Database>;
export async function connect(
  target: ConnectOptions | string | URL,
  more?: Partial<ConnectOptions>,
): Promise<Database> {
  const isUrl = typeof target === "string" || target instanceof URL;
  const options = isUrl ? optionsOfUrl(String(target), mergedOptions({}, more)) : mergedOptions(target, more);
  checkOptions("connect", options);
  checkedDuration(options.sessionTtlMs ?? 0, "sessionTtlMs");
  for (const node of checkedList(options.nodes, "nodes")) {
    // Such a text may have a password, so the error does not quote it.
    if (/@|:\/\//.test(node)) throw new InvalidArgumentError("nodes are host:port; pass a URL as connect(url)");
    if (!isAddress(node)) throw new InvalidArgumentError(`${JSON.stringify(node)} is not host:port`);
  }
  const settings = settingsOf(options.tls ? { ...options, tls: checkOptions("tls", options.tls) } : options);
  // The package's entry imports this file, and a precompiled `open` needs the source of none of these.
  const [{ openSocketChannel }, { RetryingCaller }, { ChannelDatabase }] = await Promise.all([
    import("./transport/open-socket.ts"),
    import("./transport/retrying-caller.ts"),
    import("./channel-database.ts"),
  ]);
  const caller = await RetryingCaller.connect(settings, (address, events) =>
    openSocketChannel(settings, address, events),
  );
  return new ChannelDatabase(caller);
}

/**
 * Dials a host by the addresses that its name has now. Bun.connect keeps the answers of the resolver for 30 seconds, so
 * it would not reach a peer that has come back at another address until then. Main thread only.
 */
import type { Clock } from "../clock.ts";
import type { Accept, ConnectionHandler } from "../network.ts";
import { reasonOf } from "../system-error.ts";
import { splitAddress } from "../../core/address.ts";

/** The next address is tried when the one before has failed or has been silent this long, as in RFC 8305. */
const NEXT_ADDRESS_MS = 250;
const IGNORING: ConnectionHandler = { onData: () => undefined, onDrain: () => undefined, onClose: () => undefined };

type Failed = (reason: string) => void;
/** Calls one of the two, once. */
type DialIp = (ip: string, opened: Accept, failed: Failed) => void;

export function dialHost(address: string, clock: Clock, dialIp: DialIp, opened: Accept, failed: Failed): void {
  const { hostname } = splitAddress(address);
  if (process.getBuiltinModule("node:net").isIP(hostname) !== 0) return dialIp(hostname, opened, failed);
  Bun.dns.lookup(hostname, { backend: "libc" }).then(
    (found) => dialFirst([...new Set(found.map((one) => one.address))], clock, dialIp, opened, failed),
    (cause: unknown) => failed(`cannot reach ${address}: ${reasonOf(cause)}`),
  );
}

/** The first connection wins. If all fail, the reason is that of the last one. */
function dialFirst(ips: string[], clock: Clock, dialIp: DialIp, opened: Accept, failed: Failed): void {
  let left = ips.length;
  let isOpen = false;
  const accept: Accept = (connection) => {
    if (isOpen) connection.terminate();
    const handler = isOpen ? IGNORING : opened(connection);
    isOpen = true;
    return handler;
  };
  const dialNext = (): void => {
    const ip = ips.shift();
    if (ip === undefined || isOpen) return;
    const timer = ips.length === 0 ? null : clock.after(NEXT_ADDRESS_MS, dialNext);
    dialIp(ip, accept, (reason) => {
      timer?.cancel();
      if (--left === 0) failed(reason);
      else dialNext();
    });
  };
  dialNext();
}

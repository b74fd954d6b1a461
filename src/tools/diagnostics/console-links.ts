/** Where a browser finds the consoles of the other nodes, when its own does not answer. */
import type { Figures } from "../../core/reports/shard-rows.ts";

const WILDCARDS = ["0.0.0.0", "[::]"];

/** Finds the addresses in the last figures that arrived. `page` is the address of the console that got them. */
export function otherConsoles({ node, nodes }: Figures, page: URL): { name: string; url: string }[] {
  const own = nodes.find(({ name }) => name === node)?.report?.addresses.http;
  return nodes.flatMap(({ name, report }) => {
    if (name === node || report?.addresses.http == null) return [];
    const { http, client, peer } = report.addresses;
    const hosts = [http, client, peer ?? http].map((address) => address.slice(0, address.lastIndexOf(":")));
    // A node that listens on all interfaces names no host. With another port it probably shares the page's machine.
    const host = hosts.find((one) => !WILDCARDS.includes(one)) ?? (http === own ? name : page.hostname);
    return [{ name, url: `${page.protocol}//${host}${http.slice(http.lastIndexOf(":"))}/` }];
  });
}

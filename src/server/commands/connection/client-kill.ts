/** The selection of connections for CLIENT KILL: an address, or filters that must all match. */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { ConnectedClient, ListedClient } from "../../command/command-client.ts";
import { ANYBODY } from "../../access/principal.ts";
import { CLIENT_TYPES, clientType } from "./client-list.ts";
import { echo, SYNTAX } from "../../command/texts.ts";

type Filter = (connection: ListedClient) => boolean;

/** The filter in the arguments, or an error. With filters, the caller itself is excluded by default. */
export function killFilter(self: ConnectedClient, request: RequestArguments): Filter | string {
  if (request.count === 3) {
    const address = request.text(2);
    return (connection) => connection.remoteAddress === address;
  }
  const filters: Filter[] = [];
  let spared = true;
  for (let i = 2; i < request.count; i += 2) {
    if (i + 1 >= request.count) return SYNTAX;
    if (request.word(i) === "skipme") {
      const answer = request.word(i + 1);
      if (answer !== "yes" && answer !== "no") return SYNTAX;
      spared = answer === "yes";
      continue;
    }
    const filter = filterOf(self, request, i);
    if (typeof filter === "string") return filter;
    filters.push(filter);
  }
  return (connection) => !(spared && connection.id === self.id) && filters.every((filter) => filter(connection));
}

function filterOf({ port }: ConnectedClient, request: RequestArguments, index: number): Filter | string {
  const wanted = request.text(index + 1);
  switch (request.word(index)) {
    case "id": {
      const id = request.integer(index + 1);
      if (id === null || id < 1n) return "ERR client-id should be greater than 0";
      return (connection) => BigInt(connection.id) === id;
    }
    case "addr":
      return (connection) => connection.remoteAddress === wanted;
    case "laddr":
      return () => port.address === wanted;
    case "type": {
      const type = wanted.toLowerCase();
      return CLIENT_TYPES.has(type)
        ? (connection) => type === clientType(connection)
        : `ERR Unknown client type '${echo(request, index + 1)}'`;
    }
    case "user":
      if (wanted !== ANYBODY.name && !port.access.content.users.has(wanted)) {
        return `ERR No such user '${echo(request, index + 1)}'`;
      }
      return ({ login }) => login.principal.name === wanted;
    default:
      return SYNTAX;
  }
}

/**
 * Connections as CLIENT LIST shows them: one line each, `field=value`. Libraries fail on a missing field, so all of
 * Redis's are present, in its order. Fields without a meaning here have the values of an idle Redis.
 */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { CommandPort, ConnectedClient, ListedClient } from "../../command-api/command-client.ts";
import { echo, SYNTAX } from "../../command-api/texts.ts";
import { numberOfBucket } from "../../access/bucket-name.ts";
import { ANYBODY } from "../../access/principal.ts";

/** A connection is "normal" or "pubsub". The other types are valid filters that match nothing. */
const CLIENT_TYPES: ReadonlySet<string> = new Set(["normal", "master", "replica", "slave", "pubsub"]);

function clientType({ subscriptions }: ListedClient): string {
  return (subscriptions?.count ?? 0) > 0 ? "pubsub" : "normal";
}

/** The connection that gets its invalidations; 0: itself, -1: it does not track. */
export function redirectOf({ tracker = null }: ListedClient): number {
  return tracker === null ? -1 : (tracker.options.redirect?.id ?? 0);
}

function flagsOf(about: ListedClient): string {
  const { tracker = null } = about;
  const flags = {
    P: clientType(about) === "pubsub",
    x: about.shown.queuedCount !== null,
    b: about.wait?.isBlocked === true,
    t: tracker !== null,
    R: tracker?.isRedirectBroken === true,
    B: tracker?.options.mode === "bcast",
    ...about.shown.switches,
  };
  return Object.entries(flags).reduce((letters, [letter, isSet]) => (isSet ? letters + letter : letters), "") || "N";
}

export function describe(port: CommandPort, about: ListedClient): string {
  const now = port.clock.monotonicMs();
  const topics = about.subscriptions?.topics;
  const { name, bucket, lastCommand, library, protocol, inputBytes, queuedCount, queuedBytes } = about.shown;
  return [
    `id=${about.id}`,
    `addr=${about.remoteAddress}`,
    `laddr=${port.listeners.address}`,
    "fd=-1",
    `name=${name}`,
    `age=${seconds(now - about.openedMs)}`,
    `idle=${seconds(now - about.lastInputMs)}`,
    `flags=${flagsOf(about)}`,
    `db=${numberOfBucket(port.coordinator, bucket) ?? -1}`,
    `sub=${topics?.channel.size ?? 0} psub=${topics?.pattern.size ?? 0} ssub=${topics?.sharded.size ?? 0}`,
    `multi=${queuedCount ?? -1}`,
    `watch=${about.shown.watchedCount ?? 0}`,
    `qbuf=${inputBytes} qbuf-free=0 argv-mem=0 multi-mem=${queuedBytes}`,
    `rbs=0 rbp=0 obl=0 oll=0 omem=${about.unsentBytes} tot-mem=${about.heldBytes}`,
    "events=r",
    `cmd=${lastCommand}`,
    `user=${about.login.principal.name}`,
    `redir=${redirectOf(about)}`,
    protocol,
    `lib-name=${library[0]}`,
    `lib-ver=${library[1]}`,
    `unanswered=${about.unansweredCount}`,
  ].join(" ");
}

function seconds(ms: number): number {
  return Math.floor(ms / 1000);
}

/** The lines that CLIENT LIST [TYPE type] [ID id …] asks for, or an error reply. */
export function clientLines(port: CommandPort, request: RequestArguments): string[] | string {
  const isTyped = request.count === 4 && request.word(2) === "type";
  const isById = request.count > 3 && request.word(2) === "id";
  if (request.count > 2 && !isTyped && !isById) return SYNTAX;
  const type = isTyped ? request.word(3) : "normal";
  if (!CLIENT_TYPES.has(type)) return `ERR Unknown client type '${echo(request, 3)}'`;
  const ids = new Set<number>();
  for (let i = 3; isById && i < request.count; i++) {
    const id = request.integer(i);
    if (id === null) return "ERR Invalid client ID";
    ids.add(Number(id));
  }
  const isChosen = (one: ListedClient): boolean =>
    (!isTyped || type === clientType(one)) && (!isById || ids.has(one.id));
  const chosen = port.connections().filter(isChosen);
  return chosen.map((one) => `${describe(port, one)}\n`);
}

// The selection of connections for CLIENT KILL: an address, or filters that must all match.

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
    case "maxage": {
      const age = request.integer(index + 1);
      if (age === null) return "ERR maxage is not an integer or out of range";
      if (age < 1n) return "ERR maxage should be greater than 0";
      return ({ openedMs }) => seconds(port.clock.monotonicMs() - openedMs) >= age;
    }
    case "addr":
      return (connection) => connection.remoteAddress === wanted;
    case "laddr":
      return () => port.listeners.address === wanted;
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

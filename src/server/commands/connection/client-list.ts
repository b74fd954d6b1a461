/**
 * Connections as CLIENT LIST shows them: one line each, `field=value`. Libraries fail on a missing field, so all of Redis's are
 * present, in its order. Fields without a meaning here have the values of an idle Redis.
 */
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { CommandPort, ListedClient } from "../../command/command-client.ts";
import { echo, SYNTAX } from "../../command/texts.ts";
import { numberedBucket } from "../../admin/bucket-steps.ts";

/** A connection is "normal" or "pubsub". The other types are valid filters that match nothing. */
export const CLIENT_TYPES: ReadonlySet<string> = new Set(["normal", "master", "replica", "slave", "pubsub"]);

export function clientType({ subscriptions }: ListedClient): string {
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
    t: tracker !== null,
    R: tracker?.isRedirectBroken === true,
    B: tracker?.options.mode === "bcast",
  };
  return Object.entries(flags).reduce((letters, [letter, isSet]) => (isSet ? letters + letter : letters), "") || "N";
}

export function describe(port: CommandPort, about: ListedClient): string {
  const now = port.clock.monotonicMs();
  const topics = about.subscriptions?.topics;
  const { name, bucket, lastCommand, library, protocol, inputBytes, queuedCount, queuedBytes } = about.shown;
  const isSelectedBy = (one: string): boolean => numberedBucket(port.coordinator, one).name === bucket;
  const number = /^\d+$/.test(bucket) ? bucket : NUMBERED_BUCKETS.find(isSelectedBy);
  return [
    `id=${about.id}`,
    `addr=${about.remoteAddress}`,
    `laddr=${port.address}`,
    "fd=-1",
    `name=${name}`,
    `age=${seconds(now - about.openedMs)}`,
    `idle=${seconds(now - about.lastInputMs)}`,
    `flags=${flagsOf(about)}`,
    `db=${number ?? -1}`,
    `sub=${topics?.channel.size ?? 0} psub=${topics?.pattern.size ?? 0} ssub=${topics?.sharded.size ?? 0}`,
    `multi=${queuedCount ?? -1}`,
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
export function clientLines(port: CommandPort, request: RequestArguments): { text: string; error: string | null } {
  const isTyped = request.count === 4 && request.word(2) === "type";
  const isById = request.count > 3 && request.word(2) === "id";
  if (request.count > 2 && !isTyped && !isById) return { text: "", error: SYNTAX };
  const type = isTyped ? request.word(3) : "normal";
  if (!CLIENT_TYPES.has(type)) return { text: "", error: `ERR Unknown client type '${echo(request, 3)}'` };
  const ids = new Set<number>();
  for (let i = 3; isById && i < request.count; i++) {
    const id = request.integer(i);
    if (id === null) return { text: "", error: "ERR Invalid client ID" };
    ids.add(Number(id));
  }
  let text = "";
  for (const connection of port.connections()) {
    if ((!isTyped || type === clientType(connection)) && (!isById || ids.has(connection.id)))
      text += `${describe(port, connection)}\n`;
  }
  return { text, error: null };
}

/** READ AT TIME, VERSION and SNAPSHOT: runs a command that reads keys, or SCAN or DBSIZE, at a moment of the past. */
import type { PastView } from "../../../cluster/moments/moments.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { NO_PARTITIONS } from "../../../core/levels.ts";
import { globMatches, globPrefix } from "../../../core/text/glob.ts";
import { stampMs, stampOfNumber } from "../../../core/stamp.ts";
import type { Result } from "../../../record/result.ts";
import type { PastPoint } from "../../../wire/binary-request-format.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import type { KeyCommand } from "../../command-api/command-table.ts";
import { errorOf, withGoneNamed, wrongArity } from "../../command-api/texts.ts";
import { pagedKeys } from "../../scan/key-walk.ts";
import { parsePoint, viewAt } from "../../scan/past-points.ts";
import { ARGUMENTS_AT_ONCE } from "./gather.ts";
import { pastClient } from "./past-client.ts";
import { replyLater } from "../../command-api/replies.ts";
import { scanOptions } from "./scan.ts";

const PAGE_BYTES = 64 * 1024;
const FIRST_INNER = 4;
const INNER = new RequestArguments();
const NO_READ = "ERR READ AT takes a command that reads keys, such as GET, or SCAN or DBSIZE";

/** Null if this command READ is about the present. */
export function pastKindOf(request: RequestArguments): PastPoint["kind"] | null {
  const kind = request.count > 2 ? request.word(2) : "";
  return kind === "time" || kind === "version" || kind === "snapshot" ? kind : null;
}

/** The number of past keys that a READ command reads. Each argument of its inner command counts as a key. */
export function pastKeyCount(request: RequestArguments): number {
  return pastKindOf(request) === null ? 0 : Math.max(1, request.count - FIRST_INNER - 1);
}

/**
 * The command that another one contains. The keys of a long one are taken over several turns, so it gets its own bytes.
 */
export function innerRequest(request: RequestArguments, first: number): RequestArguments {
  if (request.count <= ARGUMENTS_AT_ONCE) return INNER.take(request, first);
  return new RequestArguments().take(request, first).detached();
}

export function readPast(
  client: ConnectedClient,
  request: RequestArguments,
  kind: PastPoint["kind"],
  onKeys: readonly KeyCommand[],
): void {
  if (request.count <= FIRST_INNER) return client.replyError(wrongArity("read|at"));
  const { coordinator } = client;
  const point = parsePoint(kind, request.text(3), coordinator.wallMs());
  if (typeof point === "string") return client.replyError(point);
  const inner = innerRequest(request, FIRST_INNER);
  const name = inner.word(0);
  const command = onKeys.find((one) => one.name === name && one.isRead);
  if (command === undefined && name !== "scan" && name !== "dbsize") return client.replyError(NO_READ);
  if (!client.acceptsInner(inner)) return;
  const view = viewAt(coordinator.moments, point, client.login.sessionOwner);
  const timeMs = kind === "time" ? Number(point.value) : stampMs(stampOfNumber(point.value));
  if (command !== undefined) return command.handler(pastClient(client, view, timeMs), inner);
  if (name === "scan") scan(client, inner, view);
  else count(client, view);
}

function count(client: ConnectedClient, view: PastView): void {
  const answer = replyLater(client);
  const resolve = (_: number, result: Result): void =>
    answer(errorOf(withGoneNamed(result)), result.kind === "integer" ? Number(result.value) : 0);
  view.count(client.session.bucket, { prefix: EMPTY_BYTES, lower: null, upper: null }, { resolve }, 0);
}

/** The cursor is a shard, and after a colon the last key in hexadecimal. So any node can continue. */
function scan(client: ConnectedClient, request: RequestArguments, view: PastView): void {
  const [, digits, hex] = /^(\d{1,5})(?::([0-9a-f]*))?$/.exec(request.text(1)) ?? [];
  const shard = Number(digits);
  if (!(shard < view.shardCount) || (hex?.length ?? 0) % 2 !== 0) return client.replyError("ERR invalid cursor");
  const options = scanOptions(request);
  if (typeof options === "string") return client.replyError(options);
  if (options.partition !== undefined) return client.replyError(`ERR ${NO_PARTITIONS}`);
  const { pattern, type } = options;
  const answer = replyLater(client);
  const resolve = (_: number, result: Result): void => {
    if (result.kind !== "entries") return answer(errorOf(withGoneNamed(result)), null);
    const keys = result.entries.map(({ key }) => key.slice());
    const hasType = (i: number): boolean => type === null || type === (result.entries[i]!.keyType ?? "string");
    // Every node has reached the usable shards, so it accepts the cursor.
    const { shardCount } = client.coordinator.status;
    const cursor = result.isCut ? `${shard}:${keys.at(-1)!.toHex()}` : String(shard + 1 < shardCount ? shard + 1 : 0);
    answer(null, [cursor, keys.filter((key, i) => hasType(i) && (pattern === null || globMatches(pattern, key)))]);
  };
  const prefix = pattern === null ? EMPTY_BYTES : globPrefix(pattern);
  const lower = hex === undefined ? null : { key: Uint8Array.fromHex(hex), isInclusive: false };
  const page = { entriesMax: pagedKeys(client.share, options.count), bytesMax: PAGE_BYTES };
  const query = { prefix, lower, upper: null, isReverse: false, keysOnly: true, ...page };
  view.scan(client.session.bucket, shard, query, { resolve }, 0);
}

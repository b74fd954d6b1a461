/** SNAPSHOT holds a moment for READ AT SNAPSHOT; VERSIONS lists the history of a key. */
import { type Stamp, stampMs, stampNumber, stampOfNumber, ZERO_STAMP } from "../../../core/stamp.ts";
import { errorResult, type Result, type ScanEntry } from "../../../record/result.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { replyOutcome } from "../../admin/login-actor.ts";
import { ANY_RIGHT, LOGIN, READ_KEYS } from "../../command-api/command-rights.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { command, type CommandEntry, containerCommand, ONE_KEY, subcommand } from "../../command-api/command-table.ts";
import { errorOf, SYNTAX, withGoneNamed } from "../../command-api/texts.ts";
import {
  INVALID_LEASE,
  INVALID_TOKEN,
  INVALID_VERSION,
  isLease,
  parseToken,
  parseVersion,
  tokenOf,
  VERSIONS_OF_PAGE_MAX,
} from "../../scan/past-points.ts";
import { replyLater, type ReplyValue } from "../../command-api/replies.ts";

const LEASE_MS = 60_000;
const VERSIONS_DEFAULT = 100;

// biome-ignore format: a table
export const SNAPSHOT_COMMANDS: readonly CommandEntry[] = [
  containerCommand("snapshot", "A moment of all buckets, for READ AT SNAPSHOT",
    { rights: LOGIN, flags: "loading stale", exclusive: true }, [
    subcommand("take [<lease milliseconds>]", -2, "Take a snapshot and return its token.", take,
      { rights: ANY_RIGHT }),
    subcommand("renew <token> [<lease milliseconds>]", -3, "Begin its lease anew.", renewOrRelease,
      { rights: ANY_RIGHT }),
    subcommand("release <token>", 3, "End a snapshot.", renewOrRelease),
  ]),
  command("versions <key> [COUNT <count>] [BEFORE <version>]", -2, "The kept versions of a key, newest first", versions,
    { rights: READ_KEYS, flags: "readonly", keys: ONE_KEY, exclusive: true }),
];

function take(client: ConnectedClient, request: RequestArguments): void {
  const leaseMs = leaseAt(request, 2);
  if (typeof leaseMs === "string") return client.replyError(leaseMs);
  const { moments } = client.coordinator;
  replyOutcome(client, moments.take({ leaseMs, owner: client.login.sessionOwner }), (taken) => {
    if (client.isGone) moments.releaseSoon(taken);
    return tokenOf(taken);
  });
}

function renewOrRelease(client: ConnectedClient, request: RequestArguments): void {
  const named = parseToken(request.text(2));
  const leaseMs = leaseAt(request, 3);
  if (named === null) return client.replyError(INVALID_TOKEN);
  if (typeof leaseMs === "string") return client.replyError(leaseMs);
  const moment = { ...named, owner: client.login.sessionOwner };
  const { moments } = client.coordinator;
  const work = request.word(1) === "renew" ? moments.renew(moment, leaseMs) : moments.release(moment);
  replyOutcome(client, work, undefined, ({ code, message }) => errorOf(withGoneNamed(errorResult(code, message)))!);
}

/** The optional last argument, or an error reply. */
function leaseAt(request: RequestArguments, index: number): number | string {
  if (request.count > index + 1) return SYNTAX;
  const leaseMs = request.count > index ? Number(request.integer(index) ?? 0) : LEASE_MS;
  return isLease(leaseMs) ? leaseMs : `ERR ${INVALID_LEASE}`;
}

/** `VERSIONS key [COUNT n] [BEFORE version]` */
function versions(client: ConnectedClient, request: RequestArguments): void {
  let before: Stamp | null = null;
  let entriesMax = VERSIONS_DEFAULT;
  for (let i = 2; i < request.count; i += 2) {
    const option = i + 1 < request.count ? request.word(i) : "";
    if (option !== "count" && option !== "before") return client.replyError(SYNTAX);
    const number = parseVersion(request.text(i + 1));
    if (option === "before") {
      if (number === null) return client.replyError(INVALID_VERSION);
      before = stampOfNumber(number);
    } else if (number === null || number === 0n) return client.replyError(SYNTAX);
    else entriesMax = Math.min(Number(number), VERSIONS_OF_PAGE_MAX);
  }
  const answer = replyLater(client);
  const resolve = (_: number, result: Result): void =>
    answer(errorOf(withGoneNamed(result)), result.kind === "entries" ? result.entries.map(versionReply) : null);
  client.coordinator.moments.versions(client.session.bucket, request.copy(1), { before, entriesMax }, { resolve }, 0);
}

function versionReply({ stamp = ZERO_STAMP, change, value, expiryMs, keyType }: ScanEntry): ReplyValue {
  const fields = [String(stampNumber(stamp)), stampMs(stamp), change === "deleted" ? null : value.slice(), expiryMs];
  return keyType === undefined ? fields : [...fields, keyType];
}

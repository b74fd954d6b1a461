/**
 * GROWTH adds shards, and BUCKET MOVE moves one bucket. Plans and progress are JSON (core/reports/growth-report.ts).
 *
 *   GROWTH PLAN <shards> [FORGETPAST]     what START would do
 *   GROWTH START <shards> [FORGETPAST]    its ticket
 *   GROWTH STATUS                         the progress of the growth and of all moves
 *   GROWTH CANCEL                         1, or 0 if there was none
 */
import type { GrowthOptions, MoveTarget } from "../../../core/reports/growth-report.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { bucketName } from "../../access/bucket-name.ts";
import {
  cancelGrowth,
  cancelMove,
  growthProgress,
  type MoveOptions,
  moveBucket,
  moveDetails,
  pastDetails,
  planGrowth,
  startGrowth,
} from "../../admin/growth.ts";
import { administer } from "../../admin/login-actor.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import { type CommandEntry, containerCommand, subcommand } from "../../command-api/command-table.ts";
import { INVALID_BUCKET_NAME, NOT_AN_INTEGER, SYNTAX } from "../../command-api/texts.ts";

const MOVE_SYNTAX = `${SYNTAX}: a move is SHARD <number>, SPREAD, SLOTS or CANCEL, and its options are FORGETPAST and NOWAIT`;

// biome-ignore format: a table
export const GROWTH_COMMANDS: readonly CommandEntry[] = [
  containerCommand("growth", "Adds shards to the running database",
    { rights: CLUSTER, flags: "admin", exclusive: true, hasNoSecrets: true, help: { rights: LOGIN } }, [
    subcommand("plan <shards> [FORGETPAST]", -3, "What START would do, as JSON.", plan),
    subcommand("start <shards> [FORGETPAST]", -3, "Add shards, and widen the spread buckets over them.", start,
      { audit: { details: (request) => pastDetails({ forgetPast: request.count > 3 }) } }),
    subcommand("status", 2, "The progress of the growth and of all moves, as JSON.",
      (client) => administer(client, growthProgress, [], (progress) => JSON.stringify(progress))),
    subcommand("cancel", 2, "End the growth. Added shards and moved buckets stay.",
      (client) => administer(client, cancelGrowth, [], Number), { audit: AUDITED }),
  ]),
];

// biome-ignore format: a table
export const MOVE_SUBCOMMAND = subcommand(
  "move <name> SHARD <number>|SPREAD|SLOTS|CANCEL [FORGETPAST] [NOWAIT]", -4,
  "Move a bucket into one shard, or spread it over all.", move,
  { audit: { namesBucket: true, details: detailsOfMove },
    loss: { of: ["bucket", 2], effect: "Its history and its kept changes are removed.",
      when: (request) => [4, 5, 6].some((at) => at < request.count && request.word(at) === "forgetpast") } });

function plan(client: ConnectedClient, request: RequestArguments): void {
  const asked = growthIn(request);
  if (typeof asked === "string") client.replyError(asked);
  else administer(client, planGrowth, asked, (planned) => JSON.stringify(planned));
}

function start(client: ConnectedClient, request: RequestArguments): void {
  const asked = growthIn(request);
  if (typeof asked === "string") client.replyError(asked);
  else administer(client, startGrowth, asked, (ticket) => ticket);
}

/** Returns the count and the options, or the error reply. */
function growthIn(request: RequestArguments): [number, GrowthOptions] | string {
  const count = request.integer(2);
  if (count === null) return NOT_AN_INTEGER;
  const forgetPast = request.count === 4 && request.word(3) === "forgetpast";
  return request.count === 3 || forgetPast ? [Number(count), { forgetPast }] : SYNTAX;
}

function move(client: ConnectedClient, request: RequestArguments): void {
  const name = bucketName(request.view(2));
  const asked = moveIn(request);
  if (asked === null) client.replyError(MOVE_SYNTAX);
  else if (name === null) client.replyError(INVALID_BUCKET_NAME);
  else if (asked === "cancel") administer(client, cancelMove, [name], Number);
  else administer(client, moveBucket, [name, ...asked], asked[1].wait === false ? (ticket) => ticket : undefined);
}

function detailsOfMove(request: RequestArguments): Readonly<Record<string, string>> | null {
  const asked = moveIn(request);
  return asked === "cancel" ? { to: asked } : asked && moveDetails(...asked);
}

/** Null if the words are no move. */
function moveIn(request: RequestArguments): [MoveTarget, MoveOptions] | "cancel" | null {
  const kind = request.word(3);
  if (kind === "cancel") return request.count === 4 ? kind : null;
  const shard = kind === "shard" && request.count > 4 ? request.integer(4) : null;
  const target: MoveTarget | null =
    kind === "spread" || kind === "slots" ? { kind } : shard === null ? null : { kind: "shard", shard: Number(shard) };
  const words = request.texts(shard === null ? 4 : 5).map((word) => word.toLowerCase());
  if (target === null || !words.every((word) => word === "forgetpast" || word === "nowait")) return null;
  return [target, { forgetPast: words.includes("forgetpast"), wait: !words.includes("nowait") }];
}

/**
 * READ and WRITE: the consistency of a connection's reads and writes.
 *
 *   READ MODE <mode>              for all later reads of single keys of this connection
 *   READ AT <mode> <command …>    for one command: GET, MGET, EXISTS, STRLEN, TTL and the like
 *   READ AT TIME|VERSION|SNAPSHOT <moment> <command …>    reads the past (read-past.ts)
 *   READ LEVEL, WRITE LEVEL [<level> | default]           sets or shows the level in quorum buckets
 *
 *   mode:  linearizable | lease | follower | stale <milliseconds>
 */
import { LEVELS, parseLevel, unknownLevel } from "../../../core/levels.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { LOGIN } from "../../command-api/command-rights.ts";
import { type ConnectedClient, setLevels } from "../../command-api/command-client.ts";
import { reply } from "../../command-api/replies.ts";
import {
  type CommandEntry,
  type CommandHandler,
  containerCommand,
  type KeyCommand,
  subcommand,
} from "../../command-api/command-table.ts";
import type { ReadChoice } from "../../port/session.ts";
import { NOT_AN_INTEGER, SYNTAX, wrongArity } from "../../command-api/texts.ts";
import { innerRequest, pastKindOf, readPast } from "./read-past.ts";

const MODE_USAGE = "linearizable|lease|follower|stale <milliseconds>";
const LEVEL_USAGE = `level [${LEVELS.join("|")}|default]`;

/** `onKeys`: the commands that can run against any source of keys. */
export function readCommands(onKeys: readonly KeyCommand[]): readonly CommandEntry[] {
  const at: CommandHandler = (client, request) => {
    const kind = pastKindOf(request);
    if (kind !== null) readPast(client, request, kind, onKeys);
    else read(client, request);
  };
  // biome-ignore format: a table
  return [
    containerCommand("read", "Whether reads are linearizable, or how old they may be",
      { rights: LOGIN, flags: "loading stale", timedAs: "read" }, [
      subcommand(`mode ${MODE_USAGE}`, -2, "All reads of single keys of this connection from now on.", read),
      subcommand(`at ${MODE_USAGE}|time <time>|version <version>|snapshot <token> <command> [<arg> ...]`, -2,
        "The reads of one command.", at, { takesList: true }),
      subcommand(LEVEL_USAGE, -2, "Sets or shows how many replicas of a quorum bucket answer this connection's reads.",
        (client, request) => level(client, request, "readLevel")),
    ]),
    containerCommand("write", "How many replicas confirm writes", { rights: LOGIN, flags: "loading stale" }, [
      subcommand(LEVEL_USAGE, -2, "Sets or shows how many replicas of a quorum bucket confirm this connection's writes.",
        (client, request) => level(client, request, "writeLevel")),
    ]),
  ];
}

function level(client: ConnectedClient, request: RequestArguments, field: "readLevel" | "writeLevel"): void {
  const { levels } = client.session;
  if (request.count > 3) return client.replyError(wrongArity(`${request.word(0)}|level`));
  if (request.count === 2) return reply(client, levels[field] ?? "default");
  const chosen = parseLevel(request.text(2));
  if (chosen === null && request.word(2) !== "default")
    return client.replyError(`ERR ${unknownLevel(request.text(2))}`);
  setLevels(client, { ...levels, [field]: chosen });
  client.replyOk();
}

const STALE_MS_MAX = 86_400_000n;
const MODES = new Set(["linearizable", "lease", "follower", "stale"]);

function read(client: ConnectedClient, request: RequestArguments): void {
  const action = request.word(1);
  const choice = choiceIn(request) ?? wrongArity(`read|${action}`);
  if (typeof choice === "string") return client.replyError(choice);
  const next = choice.mode === "stale" ? 4 : 3;
  if (action === "at") readAt(client, request, next, choice);
  else if (request.count !== next) client.replyError(wrongArity("read|mode"));
  else {
    client.setReadMode(choice);
    client.replyOk();
  }
}

/** The mode in the third and fourth argument, an error, or null if there is none. */
function choiceIn(request: RequestArguments): ReadChoice | string | null {
  if (request.count < 3) return null;
  const mode = request.word(2) as ReadChoice["mode"];
  if (!MODES.has(mode)) return SYNTAX;
  if (mode !== "stale") return { mode, staleMs: 0 };
  if (request.count < 4) return null;
  const staleMs = request.integer(3);
  if (staleMs === null) return NOT_AN_INTEGER;
  if (staleMs < 0n || staleMs > STALE_MS_MAX) return `ERR the milliseconds are 0 to ${STALE_MS_MAX}`;
  return { mode, staleMs: Number(staleMs) };
}

/** The reads take the mode with them when they are submitted, which is at once for up to 1,024 keys. */
function readAt(client: ConnectedClient, request: RequestArguments, first: number, choice: ReadChoice): void {
  if (first >= request.count) return client.replyError(wrongArity("read|at"));
  const inner = innerRequest(request, first);
  const entry = client.port.commands.at(inner);
  if (entry === null || entry.exclusive || !entry.isRead) {
    return client.replyError("ERR READ AT takes a command that reads keys, such as GET");
  }
  const usual = client.session.read;
  client.setReadMode(choice);
  client.runInner(inner);
  client.setReadMode(usual);
}

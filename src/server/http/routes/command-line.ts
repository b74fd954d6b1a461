/** The routes of the console's command line. They are no part of the REST interface, and may change. */
import { z } from "zod";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { splitInline } from "../../../wire/inline.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import { INVALID_BUCKET, isBucketName } from "../../access/bucket-name.ts";
import type { CommandInfo, CommandList } from "../../command-api/command-info.ts";
import { chosenSubcommand } from "../../command-api/command-table.ts";
import { FIRST_BUCKET } from "../../port/session.ts";
import { HttpReply, jsonReply } from "../http-reply.ts";
import { type Route, route } from "../route.ts";
import { hasArity } from "../../../keys/command.ts";
import { streamReadIn } from "../../../keys/collections/streams/read-commands.ts";

const LINE_BYTES_MAX = 60 * 1024;
/** The console gives up after 30 seconds, and could not say why. */
const COMMAND_MS_MAX = 25_000;
/** Commands that change only the state of their connection, or that need it to last. */
const OF_CONNECTION =
  /^(multi|exec|discard|(un)?watch|begin|commit|rollback|lock|auth|hello|reset|quit|read (mode|level)|write|readonly|readwrite|asking|[ps]?(un)?subscribe|client (reply|tracking|caching|setname|setinfo))( |$)/;
/** They block only with the option BLOCK. */
const STREAM_READS = ["xread", "xreadgroup"];

export const COMMAND_LINE_ROUTES: readonly Route[] = [
  route("listCommands", "GET /v1/console/commands", {
    summary: "The commands that the console can run, with their usage",
    access: "login",
    isHidden: true,
    handle: ({ node }) => jsonReply(200, { commands: offered(node.port.commands) }),
  }),
  route("runCommand", "POST /v1/console/commands", {
    summary: "Runs one typed command, and returns its reply in RESP3. With `asks`, a destructive one gets a question",
    access: "login",
    isHidden: true,
    body: z.strictObject({ bucket: z.string(), line: z.string(), asks: z.boolean().optional() }),
    handle: async ({ node, caller, body }) => {
      if (!isBucketName(body.bucket)) throw INVALID_BUCKET;
      // Every connection starts in the first bucket, whatever its rights.
      if (body.bucket !== FIRST_BUCKET && !caller.login.principal.sees(body.bucket))
        throw new EnvelopeError("FORBIDDEN", "this user has no right in that bucket");
      const request = wordsOf(body.line);
      const entry = node.port.commands.at(request);
      if (entry !== null) requireRunnable(entry, request);
      const question = entry !== null && body.asks === true ? questionBefore(entry, request, body.bucket) : null;
      if (question !== null) return jsonReply(200, question);
      caller.setDeadline(COMMAND_MS_MAX);
      const { reply, bucket } = await caller.command(body);
      const headers = { "content-type": "application/octet-stream", "envelope-bucket": encodeURIComponent(bucket) };
      return new HttpReply(200, headers, reply);
    },
  }),
];

/** A subcommand is listed under both words, after its command. */
function offered({ entries }: CommandList): { name: string; usage: string; summary: string }[] {
  return entries
    .filter((entry) => entry.hidden !== true && !isBlocking(entry, false))
    .flatMap((entry) => [
      entry,
      ...(entry.forms ?? entry.subcommands).map((inner) => ({ ...inner, name: `${entry.name} ${inner.name}` })),
    ])
    .filter(({ name }) => !OF_CONNECTION.test(name))
    .map(({ name, usage, summary }) => ({ name: name.toUpperCase(), usage, summary }));
}

/** Throws INVALID_ARGUMENT. */
function wordsOf(line: string): RequestArguments {
  const bytes = utf8(line);
  const request = new RequestArguments();
  if (bytes.length > LINE_BYTES_MAX) throw invalidArgument(`the line is longer than ${LINE_BYTES_MAX / 1024} KiB`);
  if (/[\r\n\0]/.test(line))
    throw invalidArgument(String.raw`a command is one line; write \n, \r or \x00 within double quotes`);
  if (!splitInline(bytes, 0, bytes.length, request)) throw invalidArgument("the quotes are unbalanced");
  if (request.count === 0) throw invalidArgument("the line has no command");
  return request;
}

/** Throws INVALID_ARGUMENT. */
function requireRunnable(entry: CommandInfo, request: RequestArguments): void {
  const words = Array.from({ length: request.count }, (_, i) => request.word(i));
  const refused = OF_CONNECTION.exec(`${entry.name} ${words[1] ?? ""}`)?.[1];
  if (refused !== undefined)
    throw invalidArgument(
      `${refused.toUpperCase()} needs a connection of its own, and the console keeps none; use envelopedb cli`,
    );
  if (isBlocking(entry, typeof streamReadIn(words)?.timeoutMs === "number"))
    throw invalidArgument(
      `${entry.name.toUpperCase()} may wait, which the console does not allow; use the form that does not block, or envelopedb cli`,
    );
}

/** The user confirms the loss by typing `name`, which is the name of a `kind` of thing. Null if nothing is lost. */
function questionBefore(
  entry: CommandInfo,
  request: RequestArguments,
  bucket: string,
): Record<"command" | "kind" | "name" | "effect", string> | null {
  const inner = request.count > 1 ? chosenSubcommand(entry.forms ?? entry.subcommands, request) : null;
  const { loss, arity } = inner ?? entry;
  if (loss === undefined || !hasArity(request, arity) || loss.when?.(request) === false) return null;
  const command = (inner === null ? entry.name : `${entry.name} ${inner.name}`).toUpperCase();
  if (loss.of === undefined) return { command, kind: "command", name: command, effect: loss.effect };
  const [kind, at] = loss.of;
  return { command, kind, name: at === undefined ? bucket : request.text(at), effect: loss.effect };
}

function isBlocking({ name, flags }: CommandInfo, hasBlockOption: boolean): boolean {
  return STREAM_READS.includes(name) ? hasBlockOption : flags.includes("blocking");
}

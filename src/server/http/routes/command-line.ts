/** The routes of the console's command line. They are no part of the REST interface, and may change. */
import { z } from "zod";
import { utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { splitInline } from "../../../wire/inline.ts";
import { RequestArguments } from "../../../wire/request-arguments.ts";
import { INVALID_BUCKET, isBucketName } from "../../access/bucket-name.ts";
import type { CommandInfo, CommandList } from "../../command-api/command-info.ts";
import { FIRST_BUCKET } from "../../port/session.ts";
import { HttpReply, jsonReply } from "../http-reply.ts";
import { type Route, route } from "../route.ts";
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
    summary: "Runs one typed command, and returns its reply in RESP3",
    access: "login",
    isHidden: true,
    body: z.strictObject({ bucket: z.string(), line: z.string() }),
    handle: async ({ node, caller, body }) => {
      if (!isBucketName(body.bucket)) throw INVALID_BUCKET;
      // Every connection starts in the first bucket, whatever its rights.
      if (body.bucket !== FIRST_BUCKET && !caller.login.principal.sees(body.bucket))
        throw new EnvelopeError("FORBIDDEN", "this user has no right in that bucket");
      const problem = problemOf(body.line, node.port.commands);
      if (problem !== null) throw new EnvelopeError("INVALID_ARGUMENT", problem);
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

function problemOf(line: string, commands: CommandList): string | null {
  const bytes = utf8(line);
  const request = new RequestArguments();
  if (bytes.length > LINE_BYTES_MAX) return `the line is longer than ${LINE_BYTES_MAX / 1024} KiB`;
  if (/[\r\n\0]/.test(line)) return String.raw`a command is one line; write \n, \r or \x00 within double quotes`;
  if (!splitInline(bytes, 0, bytes.length, request)) return "the quotes are unbalanced";
  if (request.count === 0) return "the line has no command";
  const entry = commands.at(request);
  if (entry === null) return null;
  const words = Array.from({ length: request.count }, (_, i) => request.word(i));
  const refused = OF_CONNECTION.exec(`${entry.name} ${words[1] ?? ""}`)?.[1];
  if (refused !== undefined)
    return `${refused.toUpperCase()} needs a connection of its own, and the console keeps none; use envelopedb cli`;
  if (!isBlocking(entry, typeof streamReadIn(words)?.timeoutMs === "number")) return null;
  return `${entry.name.toUpperCase()} may wait, which the console does not allow; use the form that does not block, or envelopedb cli`;
}

function isBlocking({ name, flags }: CommandInfo, hasBlockOption: boolean): boolean {
  return STREAM_READS.includes(name) ? hasBlockOption : flags.includes("blocking");
}

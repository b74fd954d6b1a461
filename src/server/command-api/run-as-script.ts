/** Submits scripts for commands. Some commands of the core run as scripts too. Main thread only. */
import { byteString } from "../../core/bytes/bytes.ts";
import type { Result } from "../../record/result.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { ConnectedClient } from "./command-client.ts";
import { ReplyShape, writeResult } from "./reply-shape.ts";
import type { Invocation, Script } from "./scripting.ts";

/** Memory of an argument besides its bytes. */
const ARGUMENT_BYTES = 48;

/** Runs a command as the only call of a script. Its first `keyCount` arguments are keys. */
export function runAsScript(
  client: ConnectedClient,
  request: RequestArguments,
  isReadOnly: boolean,
  keyCount = 1,
): void {
  const script = compile(client, "return redis.pcall(unpack(ARGV))");
  if (typeof script === "string") return client.replyError(script);
  const [keys, args] = [stringsIn(request, 1, 1 + keyCount), stringsIn(request, 0, request.count)];
  const { bucketName: bucket, session } = client;
  const { version } = session;
  submit(client, { kind: "script", sha: script.sha, script, bucket, keys, args, isReadOnly, version }, request);
}

export function submit(client: ConnectedClient, invocation: Invocation, request: RequestArguments): void {
  const byteCount = request.ends[request.count - 1]! - request.starts[0]! + request.count * ARGUMENT_BYTES;
  const tag = client.defer(true);
  const finish = (outcome: Result): void => {
    const result = outcome.kind === "results" ? outcome.results[0]! : outcome;
    if (result.kind === "bytes") client.answer(tag, (to) => to.encoded(result.bytes), result.bytes.length);
    else client.answer(tag, (to) => writeResult(to, ReplyShape.plain, result, 0));
  };
  if (client.transactions.isGathering) return client.transactions.gatherScript(invocation, finish);
  const { bucket } = invocation;
  client.port.scripts.submit({ caller: client, bucket, steps: [invocation], conditions: [], byteCount, finish });
}

export function compile({ port, share, login }: ConnectedClient, source: string): Script | string {
  return share.measured(() => port.scripts.cache.add(source, login.principal.name));
}

export function stringAt({ bytes, starts, ends }: RequestArguments, index: number): string {
  return byteString(bytes, starts[index], ends[index]);
}

export function stringsIn(request: RequestArguments, first: number, end: number): string[] {
  const strings: string[] = [];
  for (let i = first; i < end; i++) strings.push(stringAt(request, i));
  return strings;
}

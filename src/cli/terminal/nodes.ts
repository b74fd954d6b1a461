/** The connections of `top`, `doctor` and `explore` to their targets. */
import { connect } from "../../client/connect.ts";
import type { Database } from "../../client/database.ts";
import { replyText } from "../resp/reply.ts";
import type { RespClient } from "../resp/resp-client.ts";
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { answer, withClient } from "../cluster/cluster-admin.ts";

/** After this time without an answer, the next question goes to the next target. */
const REPLY_TIMEOUT_MS = 10_000;

export function withReports(targets: readonly Target[], run: (client: RespClient) => Promise<number>): Promise<number> {
  return withClient(targets, run, REPLY_TIMEOUT_MS);
}

/** For commands whose reply is one JSON document. */
export async function askJson<Document>(client: RespClient, ...command: string[]): Promise<Document> {
  try {
    return JSON.parse(replyText(await answer(client, command)) ?? "");
  } catch (cause) {
    if (
      !(cause instanceof SyntaxError || (cause instanceof EnvelopeError && cause.message.startsWith("unknown command")))
    )
      throw cause;
    throw new EnvelopeError(
      "PROTOCOL",
      `${client.target?.address} runs an older version or is no EnvelopeDB; give --target an upgraded node`,
    );
  }
}

export function connectTo(targets: readonly Target[]): Promise<Database> {
  const { login, tls } = targets[0]!;
  const pem = Object.entries({ ca: tls?.authority, cert: tls?.certificate, key: tls?.key }).filter(([, text]) => text);
  return connect({
    nodes: targets.map(({ address }) => address),
    exactlyOnce: false,
    ...(login?.user === "token" ? { token: login.password } : login),
    ...(tls === null ? {} : { tls: Object.fromEntries(pem) }),
  });
}

/**
 * Handlers of commands about the node that may be queued after MULTI. They cannot be undone, so they run after the
 * commit, one after the other. A queued command owns its bytes. Main thread only.
 */
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { actDetails, describeAct, fullName, judge } from "./command-rights.ts";
import type { RecordedAct } from "../access/recorded-act.ts";
import type { ConnectedClient } from "./command-client.ts";
import type { CommandHandler } from "./command-table.ts";
import { ACT_NOT_RECORDED, noPermission } from "./texts.ts";
import { type Done, type ReplyValue, reply, replyLater, replyWhenDone } from "./replies.ts";

type Act = (client: ConnectedClient, request: RequestArguments, done: Done) => void;

export function reading(read: (client: ConnectedClient, request: RequestArguments) => ReplyValue): CommandHandler {
  return (client, request) => {
    if (!client.transactions.isGathering) return reply(client, read(client, request));
    const answer = replyLater(client);
    client.transactions.afterExec((next) => {
      answer(null, read(client, request));
      next();
    });
  };
}

/** Outside a transaction the act is in the audit log already. */
export function changing(act: Act): CommandHandler {
  return (client, request) => {
    const done = replyWhenDone(client);
    if (!client.transactions.isGathering) return act(client, request, done);
    client.transactions.afterExec((next) =>
      recordAndRun(client, request, act, (error) => {
        done(error);
        next();
      }),
    );
  };
}

function recordAndRun(client: ConnectedClient, request: RequestArguments, act: Act, done: Done): void {
  const { login, bucketName, port } = client;
  const entry = port.commands.find(request.bytes, request.starts[0]!, request.ends[0]!)!;
  const run = (recorded: RecordedAct | null): void => {
    if (recorded === null || client.isGone) return done(ACT_NOT_RECORDED);
    recorded.begin();
    const end: Done = (error) => {
      recorded.end(error);
      done(error);
    };
    // The rights may have changed since EXEC.
    const verdict = judge(login.principal, bucketName, entry, request);
    if (verdict === "allowed") act(client, request, end);
    else end(noPermission(verdict, fullName(entry, request)));
  };
  login.record(describeAct(entry, request) ?? entry.name, bucketName, run, actDetails(entry, request));
}

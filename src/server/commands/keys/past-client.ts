/** Runs the handler of a command that reads keys against a view of the past. Replies go to the real client. Main thread only. */
import type { PastView } from "../../../cluster/moments/moments.ts";
import { assert } from "../../../core/assert.ts";
import type { Result } from "../../../record/result.ts";
import type { CommandClient, ConnectedClient, Portions } from "../../command/command-client.ts";
import { withGoneNamed } from "../../command/error-reply.ts";
import { ValueReply } from "../../command/row-command.ts";
import { valueBytesOf } from "../../port/read-estimate.ts";
import { ReplyShape, writeResult } from "../../command/reply-shape.ts";
import { PacedReads } from "./paced-reads.ts";

/** Times to live are counted from `timeMs`, the time of the view. */
export function pastClient(client: ConnectedClient, view: PastView, timeMs: number): CommandClient {
  const { bucket } = client.session;
  const reads = new PacedReads(client.limits.outputBytesMax);
  const readFor: CommandClient["readFor"] = (request, keyIndex, metadataOnly, waiter, tag) => {
    if (!metadataOnly) client.share.willRead();
    const key = request.copy(keyIndex);
    reads.add(
      (answered) => view.get(bucket, key, metadataOnly, { resolve: (_, result) => answered(result) }, 0),
      (result) => waiter.resolve(tag, withoutStamp(result)),
    );
  };
  return {
    limits: client.limits,
    bucketName: client.bucketName,
    isAgreed: (feature) => client.isAgreed(feature),
    begin: () => client.begin(),
    end: () => client.end(),
    replyOk: () => client.replyOk(),
    replyError: (text) => client.replyError(text),
    defer: (isValue) => client.defer(isValue),
    answer: (tag, write, readBytes) => client.answer(tag, write, readBytes),
    newWriter: () => client.newWriter(),
    timeOf: () => timeMs,
    readFor,
    read(request, keyIndex, shape) {
      const isValue = shape === ReplyShape.plain;
      const resolve = (tag: number, result: Result): void => {
        client.share.hasRead(valueBytesOf(result));
        client.answer(tag, (reply) => writeResult(reply, shape, result, timeMs), valueBytesOf(result));
      };
      readFor(request, keyIndex, !isValue, { resolve }, client.defer(isValue));
    },
    query: (request, query) => readFor(request, 1, false, new ValueReply(client, query), client.defer(true)),
    portions: () => withoutTransaction(client.portions()),
    write: neverWrites,
    writeValue: neverWrites,
    writeFor: neverWrites,
    transact: neverWrites,
  };
}

/** The view is one moment already, so the keys need no transaction. */
function withoutTransaction(portions: Portions): Portions {
  return {
    areWhole: portions.areWhole,
    areShared: portions.areShared,
    charge: (micros) => portions.charge(micros),
    noteValue: (byteCount) => portions.noteValue(byteCount),
    later: (next) => portions.later(next),
  };
}

function withoutStamp(result: Result): Result {
  return result.kind === "stamped" ? { ...result, kind: "version" } : withGoneNamed(result);
}

function neverWrites(): void {
  assert(false, "a command with the flag readonly does not write");
}

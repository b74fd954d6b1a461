/** The commands on buckets with integrity: TRUST, ROOT, PROVE and LEDGER. */
import { EnvelopeError } from "../../../core/errors.ts";
import { runCatching } from "../../../core/waiting.ts";
import type { IntegrityReply, LedgerReplyBlock } from "../../../wire/binary-reply-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { unreachable } from "../../../core/assert.ts";
import type { ConnectedClient } from "../../../server/command-api/command-client.ts";
import { LOGIN } from "../../../server/command-api/command-rights.ts";
import {
  command,
  type CommandEntry,
  containerCommand,
  ONE_KEY,
  subcommand,
} from "../../../server/command-api/command-table.ts";
import { type ReplyValue, writeReply } from "../../../server/command-api/replies.ts";
import { errorReply, SYNTAX } from "../../../server/command-api/texts.ts";
import { answerIntegrity, type IntegrityQuestion, nonceFrom } from "./integrity-answers.ts";
import { bytesIn } from "../../../server/port/value-bytes.ts";
import { INTEGRITY_RIGHTS } from "../../../server/access/operation-rights.ts";

const READS_BUCKET = {
  rights: { kind: "bucket", rights: INTEGRITY_RIGHTS },
  flags: "readonly",
  exclusive: true,
  timedAs: "read",
} as const;

// biome-ignore format: a table
export const INTEGRITY_COMMANDS: readonly CommandEntry[] = [
  command("trust", 1, "The public keys that sign heads, as JSON", (client) => ask(client, { type: "trust", deadlineMs: 0 }),
    { rights: LOGIN, flags: "stale", exclusive: true }),
  command("root [NONCE <nonce>] [SINCE <size>]", -1, "The signed head of the bucket, as JSON", rootOrProof,
    READS_BUCKET),
  command("prove <key> [NONCE <nonce>] [SINCE <size>]", -2, "The value of a key with its proof, as JSON", rootOrProof,
    { ...READS_BUCKET, keys: ONE_KEY }),
  containerCommand("ledger", "The records and blocks of a ledger", { ...READS_BUCKET, help: { rights: LOGIN } }, [
    subcommand("info", 2, "The numbers of records and blocks, the root and the origins.", info),
    subcommand("records <from> <count>", 4, "Records with their values. A long reply ends early.", page),
    subcommand("block <number>", 3, "One block, or nil if it is not complete.", page),
    subcommand("blocks <from> <count>", 4, "Complete blocks.", page),
  ]),
];

function rootOrProof(client: ConnectedClient, request: RequestArguments): void {
  const isProof = request.word(0) === "prove";
  const asked = { deadlineMs: 0, bucket: client.bucketName, nonce: null as Uint8Array | null, since: 0 };
  for (let i = isProof ? 2 : 1; i < request.count; i += 2) {
    const option = i + 1 < request.count ? request.word(i) : "";
    if (option !== "nonce" && option !== "since") return client.replyError(SYNTAX);
    if (option === "nonce") asked.nonce = nonceFrom(request.text(i + 1));
    else asked.since = numberAt(request, i + 1);
  }
  if (asked.since < 0) return client.replyError("ERR SINCE takes the number of records of an earlier head");
  ask(client, isProof ? { type: "prove", ...asked, key: request.copy(1) } : { type: "root", ...asked });
}

function info(client: ConnectedClient): void {
  ask(client, { type: "ledgerInfo", deadlineMs: 0, bucket: client.bucketName });
}

function page(client: ConnectedClient, request: RequestArguments): void {
  const word = request.word(1);
  const from = numberAt(request, 2);
  const limit = word === "block" ? 1 : numberAt(request, 3);
  if (from < 0) return client.replyError("ERR records and blocks have whole numbers from 0 on");
  if (limit < 1) return client.replyError("ERR the count must be a whole number from 1 on");
  const type = word === "records" ? "ledgerRecords" : "ledgerBlocks";
  ask(client, { type, deadlineMs: 0, bucket: client.bucketName, from, limit }, word === "block");
}

/** −1 unless the argument is a safe integer. */
function numberAt(request: RequestArguments, index: number): number {
  const number = Number(request.integer(index) ?? -1);
  return Number.isSafeInteger(number) ? number : -1;
}

function ask(client: ConnectedClient, request: IntegrityQuestion, isOneBlock = false): void {
  const slot = client.defer(true);
  client.share.willRead();
  runCatching(answerIntegrity(client.coordinator, request), (reply) => {
    if (reply instanceof EnvelopeError)
      return client.answer(slot, (to) => to.error(errorReply(reply.code, reply.message)));
    const byteCount = bytesIn(reply);
    client.share.hasRead(byteCount);
    client.answer(slot, (to) => writeReply(to, shaped(reply, isOneBlock)), byteCount);
  });
}

function shaped(reply: IntegrityReply, isOneBlock: boolean): ReplyValue {
  switch (reply.type) {
    case "document":
      return reply.json;
    case "ledger": {
      const { records, blocks, batch, root, lastBlockHash, origins } = reply;
      return {
        records,
        blocks,
        batch,
        root: root.toBase64(),
        "last-block": lastBlockHash?.toBase64() ?? null,
        origins,
      };
    }
    case "records":
      return reply.records.map((one) => [one.number, one.timeMs, one.key, one.value, one.valueHash.toBase64()]);
    case "blocks":
      return isOneBlock ? (reply.blocks.map(blockReply)[0] ?? null) : reply.blocks.map(blockReply);
    default:
      return unreachable(reply);
  }
}

function blockReply({ number, first, count, timeMs, previous, root, hash }: LedgerReplyBlock): ReplyValue {
  const hashes = { previous: previous.toBase64(), root: root.toBase64(), hash: hash.toBase64() };
  return { number, first, count, time: timeMs, ...hashes };
}

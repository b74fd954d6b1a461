/**
 * Raft messages on the peer link: the body of a `raft` frame. The frame names the shard, and the connection identifies
 * the sender. Heartbeats have frames of their own (heartbeat-format.ts); their numbers here, 7 and 8, stay reserved.
 *
 *   every message     u8 type, u64 term
 *   preVote           u64 last index, u64 last term
 *   vote              u64 last index, u64 last term, u8 transfer
 *   …Reply of them    u8 granted
 *   append            u64 previous index, u64 previous term, u64 commit index, u64 read round, u64 release index,
 *                     then entries, byte for byte as they are on disk
 *   appendReply       u8 rejected, u64 match index, u64 hint index, u64 hint term, u64 read round
 *   timeoutNow        nothing more
 *   installSnapshot   u64 id, u64 index, u64 term of the snapshot's last entry, then its voters and its learners, each
 *                     list u16 count and u16 node ids
 *
 * Every command and configuration in an entry is verified here, before Raft sees the entry. Numbers are on the wire:
 * never reuse one.
 */
import type { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../../core/bytes/byte-writer.ts";
import {
  type Field,
  flag,
  indexField,
  nodeField,
  record,
  termField,
  u64,
  variants,
} from "../../core/bytes/message-fields.ts";
import { logIndex, type NodeId, term } from "../../core/ids.ts";
import type { Configuration } from "../../raft/configuration.ts";
import type { Heartbeat, HeartbeatReply, RaftEntry, RaftMessage } from "../../raft/messages.ts";
import { type ConfigurationMember, decodeConfiguration } from "../../record/configuration-format.ts";
import {
  decodeEntries,
  ENTRY_HEADER_BYTES,
  entryIndex,
  entryTerm,
  isConfigurationEntry,
} from "../../record/entry-format.ts";

type FramedMessage = Exclude<RaftMessage, Heartbeat | HeartbeatReply>;

/** Appends and their replies are frequent, so they are encoded by hand. */
const APPEND = 5;
const APPEND_REPLY = 6;

const MEMBER_IDS: Field<readonly NodeId[]> = {
  write(ids, into) {
    into.u16(ids.length);
    for (const id of ids) nodeField.write(id, into);
  },
  read: (from) => Array.from({ length: from.u16() }, () => nodeField.read(from)),
};
const CONFIGURATION = record({ voters: MEMBER_IDS, learners: MEMBER_IDS });
const SNAPSHOT = record({ id: u64, index: indexField, term: termField, configuration: CONFIGURATION });
const RARE_MESSAGE = variants(
  "type",
  {},
  {
    preVote: [1, { term: termField, lastIndex: indexField, lastTerm: termField }],
    preVoteReply: [2, { term: termField, granted: flag }],
    vote: [3, { term: termField, lastIndex: indexField, lastTerm: termField, isTransfer: flag }],
    voteReply: [4, { term: termField, granted: flag }],
    timeoutNow: [9, { term: termField }],
    installSnapshot: [10, { term: termField, snapshot: SNAPSHOT }],
  },
);

export function encodeRaftMessage(message: FramedMessage, into: ByteWriter): void {
  if (message.type === "append") {
    into.u8(APPEND);
    into.u64(message.term);
    into.u64(message.previousIndex);
    into.u64(message.previousTerm);
    into.u64(message.commitIndex);
    into.u64(message.readRound);
    into.u64(message.releaseIndex);
    for (const entry of message.entries) into.raw(entry.bytes);
  } else if (message.type === "appendReply") {
    into.u8(APPEND_REPLY);
    into.u64(message.term);
    into.u8(message.rejected ? 1 : 0);
    into.u64(message.matchIndex);
    into.u64(message.hintIndex);
    into.u64(message.hintTerm);
    into.u64(message.readRound);
  } else RARE_MESSAGE.write(message, into);
}

/** Throws PROTOCOL or CORRUPTION; the connection must then be closed. */
export function decodeRaftMessage(reader: ByteReader, from: NodeId, to: NodeId): FramedMessage {
  const code = reader.u8();
  if (code === APPEND) {
    return {
      type: "append",
      from,
      to,
      term: term(reader.u64()),
      previousIndex: logIndex(reader.u64()),
      previousTerm: term(reader.u64()),
      commitIndex: logIndex(reader.u64()),
      readRound: reader.u64(),
      releaseIndex: logIndex(reader.u64()),
      entries: readEntries(reader),
    };
  }
  if (code === APPEND_REPLY) {
    return {
      type: "appendReply",
      from,
      to,
      term: term(reader.u64()),
      rejected: reader.flag(),
      matchIndex: logIndex(reader.u64()),
      hintIndex: logIndex(reader.u64()),
      hintTerm: term(reader.u64()),
      readRound: reader.u64(),
    };
  }
  const message = RARE_MESSAGE.readVariant(code, reader);
  if (message === null) throw reader.invalid("a Raft message of unknown type");
  return { ...message, from, to };
}

function readEntries(reader: ByteReader): RaftEntry[] {
  const entries = decodeEntries(reader.raw(reader.remaining), "an append");
  if (entries instanceof Error) throw entries;
  return entries.map(raftEntry);
}

/** A verified entry in the form that the core uses. */
export function raftEntry(bytes: Uint8Array): RaftEntry {
  return { index: entryIndex(bytes), term: entryTerm(bytes), bytes, configuration: configurationOf(bytes) };
}

function configurationOf(entry: Uint8Array): Configuration | null {
  return isConfigurationEntry(entry) ? configurationIn(entry.subarray(ENTRY_HEADER_BYTES), "an entry") : null;
}

/** The voters and learners in the body of a configuration. Throws CORRUPTION. */
export function configurationIn(body: Uint8Array, source: string): Configuration {
  const members = decodeConfiguration(body, source);
  if (members instanceof Error) throw members;
  const idsOf = (role: ConfigurationMember["role"]): NodeId[] =>
    members.filter((member) => member.role === role).map(({ id }) => id);
  return { voters: idsOf("voter"), learners: idsOf("learner") };
}

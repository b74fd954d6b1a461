/** XINFO: the state of a stream, its groups and their consumers. */
import { formed, type Reply } from "../../../record/collections/reply-format.ts";
import { idText, NEVER_ACTIVE, UNKNOWN_READ } from "../../../record/collections/stream-format.ts";
import { Rule } from "../../../record/command-format.ts";
import { integerOf, wordAt } from "../arguments.ts";
import { type Args, type CollectionCommand, refusal } from "../command.ts";
import type { Keyspace } from "../keyspace.ts";
import { namedGroup, subcommandSyntax } from "./group-commands.ts";
import { type ConsumerGroup, entryReply, findStream, firstOf, NODE_ENTRIES, type Stream } from "./stream.ts";

// biome-ignore format: a table
export const STREAM_INFO_COMMANDS: readonly CollectionCommand[] = [
  { number: 140, syntax: "xinfo|stream <key> [FULL [COUNT <count>]]", arity: -3, summary: "Describes a stream",
    flags: "readonly @stream", docs: "stream 5.0.0 O(1)", keys: [2, 2, 1], run: describeStream },
  { number: 141, syntax: "xinfo|groups <key>", arity: 3, summary: "Describes the groups of a stream",
    flags: "readonly @stream", docs: "stream 5.0.0 O(1)", keys: [2, 2, 1], run: describeGroups },
  { number: 142, syntax: "xinfo|consumers <key> <group>", arity: 4, summary: "Describes the consumers of a group",
    flags: "readonly @stream", docs: "stream 5.0.0 O(1)", tips: "nondeterministic_output", keys: [2, 2, 1],
    run: describeConsumers },
];

const FULL_COUNT_DEFAULT = 10;

function mapOf(fields: Record<string, Reply>): Reply {
  return formed("map", Object.entries(fields).flat());
}

function existingStream(keys: Keyspace, args: Args): Stream {
  const stream = findStream(keys, args[2]!);
  if (stream === null) throw refusal("no such key", "NO_KEY");
  return stream;
}

function progressOf(keys: Keyspace, stream: Stream, { position }: ConsumerGroup): Record<string, Reply> {
  return {
    "last-delivered-id": idText(position.lastId),
    "entries-read": position.entriesRead === UNKNOWN_READ ? null : position.entriesRead,
    lag: keys.follows(Rule.boundedLag) ? stream.lagOf(position) : stream.countedLagOf(position),
  };
}

function describeGroups(keys: Keyspace, args: Args): Reply {
  const stream = existingStream(keys, args);
  return stream.groups().map((group) => {
    const { name, consumerCount } = group;
    return mapOf({ name, consumers: consumerCount, pending: group.pendingCount(), ...progressOf(keys, stream, group) });
  });
}

function describeConsumers(keys: Keyspace, args: Args): Reply {
  const group = namedGroup(existingStream(keys, args), args);
  return group.consumers().map(({ name, seenMs, activeMs }) => {
    const inactive = activeMs === NEVER_ACTIVE ? NEVER_ACTIVE : Math.max(0, keys.nowMs - activeMs);
    return mapOf({ name, pending: group.pendingCount(name), idle: Math.max(0, keys.nowMs - seenMs), inactive });
  });
}

function describeStream(keys: Keyspace, args: Args): Reply {
  const stream = existingStream(keys, args);
  const { length, meta, entries } = stream;
  // There is no radix tree. Its two figures give the number of nodes that Redis would have.
  const nodes = Math.ceil((length + meta.goneFromNode) / NODE_ENTRIES);
  const common = {
    length,
    "radix-tree-keys": nodes,
    "radix-tree-nodes": nodes + 1,
    "last-generated-id": idText(meta.lastId),
    "max-deleted-entry-id": idText(meta.deletedIdMax),
    "entries-added": meta.entriesAdded,
    "recorded-first-entry-id": idText(stream.firstId),
  };
  if (args.length === 3) {
    const [first, last] = [0, length - 1].map((rank) => (length === 0 ? null : entryReply(entries.at(rank))));
    return mapOf({ ...common, groups: stream.groupCount, "first-entry": first!, "last-entry": last! });
  }
  const hasCount = args.length === 6 && wordAt(args, 4) === "count";
  if (wordAt(args, 3) !== "full" || (args.length > 4 && !hasCount)) throw subcommandSyntax(args);
  const given = hasCount ? integerOf(args[5]) : -1;
  const count = given < 0 ? FULL_COUNT_DEFAULT : given || Number.POSITIVE_INFINITY;
  const groups = stream.groups().map((group) => groupInFull(keys, stream, group, count));
  return mapOf({ ...common, entries: entries.slice(0, count).map(entryReply), groups });
}

function groupInFull(keys: Keyspace, stream: Stream, group: ConsumerGroup, countMax: number): Reply {
  const pendingOf = (name?: string): Record<string, Reply> => ({
    "pel-count": group.pendingCount(name),
    pending: firstOf(group.pending(name), countMax).map(({ id, consumer, timeMs, count }) => {
      return [idText(id), ...(name === undefined ? [consumer] : []), timeMs, count];
    }),
  });
  const consumers = group
    .consumers()
    .map(({ name, seenMs, activeMs }) =>
      mapOf({ name, "seen-time": seenMs, "active-time": activeMs, ...pendingOf(name) }),
    );
  return mapOf({ name: group.name, ...progressOf(keys, stream, group), ...pendingOf(), consumers });
}

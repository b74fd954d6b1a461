/**
 * The ring: the quorum buckets, and the nodes on which their keys lie. It is one MessagePack map under `ring` in the
 * catalog. Every node also keeps the newest ring that it has seen in a file, and passes it on to its peers, so it needs
 * no majority to serve these buckets.
 *
 * A change of the members takes the layout through three phases:
 *
 *   moving     Requests need their level among the former and among the new owners. All holders send their keys to
 *              the new owners.
 *   cleaning   Only the new owners are asked. All holders delete the keys that they do not own.
 *   settled    Only owners have a key. Tombstones get their purge times only in this phase, because a former owner
 *              could otherwise bring back a deleted key.
 */
import { encode } from "@msgpack/msgpack";
import { concatBytes, equalBytes } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { encodeWhole, u32 } from "../../core/bytes/message-fields.ts";
import { caught, corruption } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import { decodePack } from "../decode-pack.ts";
import { anyText, arrayOf, bytesOf, mapOf, type Shape, type Shaped, when, whole } from "../shapes.ts";
import { NODE_ID_MAX } from "./member-format.ts";

export const RING_KEY = "ring";
export const RING_FILE = "ring.meta";
const FILE_START = Uint8Array.of(0x45, 0x56, 0x50, 0x52, 1, 0, 0, 0);
export const QUORUM_BUCKETS_MAX = 256;
/** The ring is one value of the catalog, and must fit into the smallest memtable. */
export const RING_BYTES_MAX = 64 * 1024;

const PHASES = ["moving", "cleaning", "settled"] as const;

const NODE = whole(1, NODE_ID_MAX) as Shape<NodeId>;
const HOSTS = arrayOf(mapOf({ id: NODE, rack: anyText }));

const LAYOUT = mapOf({
  /** Counts the layouts, from 1. */
  number: whole(1),
  phase: when((value): value is (typeof PHASES)[number] => PHASES.some((phase) => phase === value)),
  /** The members that own keys, by ascending id. */
  hosts: HOSTS,
  /** The hosts before the move. Empty in the other phases. */
  formerHosts: HOSTS,
  /** The nodes that may have keys. A former host that is no holder was removed by force, and is not asked any more. */
  holders: arrayOf(NODE),
});

const RING = mapOf({
  /** Counts all changes of the ring. Two nodes work together only at the same epoch. */
  epoch: whole(1, 0xffff_ffff),
  layout: LAYOUT,
  /** `entry` is the bucket's value in the catalog (catalog-format.ts). */
  buckets: arrayOf(mapOf({ name: anyText, entry: bytesOf(1, RING_BYTES_MAX) }), QUORUM_BUCKETS_MAX),
});

/** The content of a node's file. `retiredIds` are former buckets whose keys the local shard may still have. */
const SAVED_RING = mapOf({ ring: RING, retiredIds: arrayOf(whole(1)) });

export type Layout = Shaped<typeof LAYOUT>;
export type Host = Layout["hosts"][number];
export type RingRecord = Shaped<typeof RING>;
export type SavedRing = Shaped<typeof SAVED_RING>;

export function encodeRingPart(part: Layout | RingRecord): Uint8Array {
  return encode(part);
}

// Each of these returns null if the bytes are invalid. The result has no view of them.
export const decodeLayout = decoderOf(LAYOUT);
export const decodeRing = decoderOf(RING);

/** The file has the magic "EVPR", the u32 version 1, the CRC-32 of the rest, and a MessagePack map. */
export function encodeRingFile(saved: SavedRing): Uint8Array {
  return framed(encode(saved));
}

export function decodeRingFile(file: Uint8Array, path: string): SavedRing {
  const body = file.subarray(FILE_START.length + 4);
  const saved = equalBytes(file, framed(body)) ? decoderOf(SAVED_RING)(body) : null;
  if (saved === null) throw corruption(path, 0, "a damaged ring");
  return saved;
}

function framed(body: Uint8Array): Uint8Array {
  return concatBytes([FILE_START, encodeWhole(u32, crc32(body)), body]);
}

function decoderOf<Value>(shape: Shape<Value>): (bytes: Uint8Array | null) => Value | null {
  return (bytes) =>
    bytes === null ? null : (shape(caught(() => decodePack(new Uint8Array(bytes), "a ring"))) ?? null);
}

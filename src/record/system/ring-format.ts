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
import { concatBytes, equalBytes, utf8 } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { encodeWhole, u32 } from "../../core/bytes/message-fields.ts";
import { caught, corruption } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import { decodePack } from "../decode-pack.ts";
import { anyText, arrayOf, bytesOf, mapOf, type Shape, type Shaped, when, whole } from "../shapes.ts";
import { NODE_ID_MAX } from "./member-format.ts";

export const RING_KEY = "ring";
export const QUORUM_BUCKETS_MAX = 256;
/** The ring is one value of the catalog, and must fit into the smallest memtable. */
export const RING_BYTES_MAX = 48 * 1024;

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

/** A bucket that was dropped or emptied, as one node remembers it. */
const DROP = mapOf({
  id: whole(1),
  name: anyText,
  /** The epoch of the first ring without it that the node has seen, and the time of that by the node's clock. */
  epoch: whole(1),
  heardMs: whole(),
  /** The holders that are not known to have such a ring. */
  awaited: arrayOf(NODE),
});

/** The content of a node's file. `retiredIds` are former buckets whose keys the local shard may still have. */
const SAVED_RING = mapOf({ ring: RING, retiredIds: arrayOf(whole(1)) }, { drops: arrayOf(DROP) });

/**
 * Entries of the catalog that a node needs without a majority (cluster/catalog/catalog-copy.ts). `expectedVersion` is a
 * version of the users that is known to exist. The node is not open before it has read that version.
 */
export const CATALOG_COPY = mapOf({
  expectedVersion: whole(),
  entries: arrayOf(mapOf({ key: anyText, value: bytesOf(1, Number.POSITIVE_INFINITY) })),
});

/** A small file in a node's data directory that is replaced as a whole. */
export interface MetaFile<Content> {
  readonly name: string;
  readonly magic: string;
  encode(content: Content): Uint8Array;
  /** Throws CORRUPTION. */
  decode(file: Uint8Array, path: string): Content;
}

export type CopiedCatalog = Shaped<typeof CATALOG_COPY>;
export type Drop = Shaped<typeof DROP>;
export type Layout = Shaped<typeof LAYOUT>;
export type Host = Layout["hosts"][number];
export type RingRecord = Shaped<typeof RING>;

export function encodeRingPart(part: Layout | RingRecord): Uint8Array {
  return encode(part);
}

// Each of these returns null if the bytes are invalid. The result has no view of them.
export const decodeLayout = decoderOf(LAYOUT);
export const decodeRing = decoderOf(RING);

const REFETCH = "delete this file, and the node gets its content from the cluster again";
export const RING_FILE = metaFile("ring.meta", "EVPR", SAVED_RING, `a damaged ring; ${REFETCH}`);
export const CATALOG_COPY_FILE = metaFile(
  "catalog.meta",
  "EVPC",
  CATALOG_COPY,
  `a damaged copy of the users; ${REFETCH}`,
);

/** A file has its magic, the u32 version 1, the CRC-32 of the rest, and a MessagePack map. */
export function metaFile<Content>(
  name: string,
  magic: string,
  shape: Shape<Content>,
  damage: string,
): MetaFile<Content> {
  const start = concatBytes([utf8(magic), encodeWhole(u32, 1)]);
  const framed = (body: Uint8Array): Uint8Array => concatBytes([start, encodeWhole(u32, crc32(body)), body]);
  return {
    name,
    magic,
    encode: (content) => framed(encode(content)),
    decode(file, path) {
      const body = file.subarray(start.length + 4);
      const content = equalBytes(file, framed(body)) ? decoderOf(shape)(body) : null;
      if (content !== null) return content;
      throw corruption(path, 0, damage);
    },
  };
}

function decoderOf<Value>(shape: Shape<Value>): (bytes: Uint8Array | null) => Value | null {
  return (bytes) =>
    bytes === null ? null : (shape(caught(() => decodePack(new Uint8Array(bytes), "a ring"))) ?? null);
}

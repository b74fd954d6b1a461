/**
 * The messages between shards and the host of their graphs (graph-host.ts). Orders are carried out in their order, so a
 * search sees every change that was sent before it. Any thread.
 */
import type { RingPair } from "../../../bridge/ring-port.ts";
import {
  type Field,
  record,
  blob,
  flag,
  list,
  nullable,
  u32,
  u64,
  type ValueOf,
  variants,
  words,
} from "../../../core/bytes/message-fields.ts";
import type { GraphOptions } from "../../../shard/shard-options.ts";

const decimal: Field<number> = {
  write: (value, into) => into.text(String(value)),
  read: (from) => Number(from.text()),
};

export const GRAPH_ORDER = variants(
  "type",
  { graph: u32 },
  {
    /** Loads the graph from `path` if it can. A save leaves `spareBytes` of the disk free. */
    open: [1, { dimensions: u32, metric: words, m: u32, efConstruction: u32, path: words, spareBytes: u64 }],
    /** A null vector deletes the key. */
    put: [2, { key: blob, vector: nullable(blob) }],
    /** All stored vectors will be put, and then `compared` follows. With `isStale`, changes were not sent. */
    compare: [3, { isStale: flag }],
    compared: [4, {}],
    search: [5, { vector: blob, k: u32, ef: u32, prefixes: nullable(list(blob, 4)) }],
    close: [6, { file: words }],
  },
);

export const GRAPH_REPLY = variants(
  "type",
  { graph: u32 },
  {
    /** The answer to the oldest open search; null if the graph lacks vectors. */
    found: [1, { candidates: nullable(record({ keys: list(blob, 4), reach: decimal })) }],
    figures: [2, { vectorCount: u64, backlog: u64, byteCount: u64, isFull: flag }],
    /** Loading or saving has failed, which costs only time. */
    trouble: [3, { error: words }],
    /** The last reply. It comes without an order, and with an error, if the host has failed. */
    closed: [4, { error: nullable(words) }],
  },
);

export type GraphOrder = ValueOf<typeof GRAPH_ORDER>;
export type GraphReply = ValueOf<typeof GRAPH_REPLY>;

/** What becomes of the saved graph when it is closed. */
export type FileFate = "save" | "keep" | "remove";

/** The way from the shards of one thread to their graphs. */
export interface GraphLink {
  /** Bytes of orders that the host has no room for yet. */
  readonly queuedBytes: number;
  /** Returns the number of a new graph. The bytes of a reply are valid during the call. */
  add(onReply: (reply: GraphReply) => void): number;
  /** The bytes of the order may change after the call. */
  send(order: GraphOrder): void;
  flush(): void;
  /** One step of the host's own work, if it runs on this thread. True if there is more to do. */
  step(): boolean;
}

/** The start data of the thread of the graphs. */
export interface GraphThreadData {
  readonly options: GraphOptions;
  readonly rings: RingPair;
  /** The ring on which the shards' thread sleeps; null for the main thread, which listens to `rings`. */
  readonly sleepsOn: SharedArrayBuffer | null;
}

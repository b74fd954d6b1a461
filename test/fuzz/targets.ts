/** All that takes bytes from strangers, or from members that lie. */
import type { FuzzTarget } from "./target.ts";
import { BINARY_REPLIES, BINARY_REQUESTS, MESSAGE_PACK } from "./targets/binary.ts";
import { CALLS, QUERIES } from "./targets/calls.ts";
import { COMPRESSED } from "./targets/compressed.ts";
import { IMPORT_SOURCES } from "./targets/import-sources.ts";
import { PEER_FRAMES, STRANGERS } from "./targets/peers.ts";
import { FOUND_PAGE, QUERY_HITS, STEP_TOTALS } from "./targets/query-hits.ts";
import { TOTAL_PARTS } from "./targets/total-parts.ts";
import { RAFT } from "./targets/raft.ts";
import { RECORDS } from "./targets/records.ts";
import { REPLIES, REPLY_COUNTS } from "./targets/replies.ts";
import { INLINE, RESP_REQUESTS } from "./targets/requests.ts";

export const TARGETS: readonly FuzzTarget[] = [
  RESP_REQUESTS,
  INLINE,
  BINARY_REQUESTS,
  BINARY_REPLIES,
  MESSAGE_PACK,
  CALLS,
  QUERIES,
  COMPRESSED,
  STRANGERS,
  PEER_FRAMES,
  RAFT,
  RECORDS,
  QUERY_HITS,
  STEP_TOTALS,
  TOTAL_PARTS,
  FOUND_PAGE,
  REPLIES,
  REPLY_COUNTS,
  ...IMPORT_SOURCES,
];

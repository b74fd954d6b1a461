/**
 * The messages of the collector of pages (cluster/group/page-collector.ts). A *space* is the hidden bucket that holds
 * the pages of one bucket (core/companions.ts). Any thread.
 *
 *   page       u32 space, blob key (page-format.ts)
 *   place      a page, u8 whether the earlier pages of its collection have been deleted
 *   answer     u32 count, pages; flag and then the next place; u64 earliest expiry of a collection or field, 0: none;
 *              u32 count, the hashes with expired fields: u32 bucket, blob key
 *   dropPages  u32 count, pages; with MODIFIER_SEEN: u32 bucket, blob call that locates a seen page
 */
import { blob, flag, list, nullable, record, u32, u64, type ValueOf } from "../../core/bytes/message-fields.ts";

const PAGE = { space: u32, key: blob };
const PAGE_BYTES_MIN = 8;
export const GARBAGE_PLACE = nullable(record({ ...PAGE, isDeleting: flag }));

/** The value of the command `dropPages`. */
export const DROPPED_PAGES = list(record(PAGE), PAGE_BYTES_MIN);

export const SEEN_NOTE = record({ bucket: u32, call: blob });

export const GARBAGE_STEP = record({
  pages: DROPPED_PAGES,
  next: GARBAGE_PLACE,
  dueMs: u64,
  hashes: list(record({ bucket: u32, key: blob }), PAGE_BYTES_MIN),
});
export type GarbageStep = ValueOf<typeof GARBAGE_STEP>;

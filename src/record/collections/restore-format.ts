/**
 * The value of the command `restoreCollection`: a head or a page, as a backup holds it. Any thread.
 *
 *   u8 1   head   u32 kind of the version, u64 expiry, blob head
 *   u8 2   page   blob key (page-format.ts), flag and then a blob: the page; without it the page is deleted
 */
import { blob, nullable, u32, u64, variants } from "../../core/bytes/message-fields.ts";

export const RESTORED_PART = variants(
  "part",
  {},
  { head: [1, { kind: u32, expiryMs: u64, head: blob }], page: [2, { key: blob, page: nullable(blob) }] },
);

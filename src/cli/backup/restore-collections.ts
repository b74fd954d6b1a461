/**
 * Turns the rows of a backup into the writes of a restore. A page must reach the shard of its head, which may be
 * another one than before. So it is sent under the key of the head, which all earlier rows have shown.
 */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import { idOf } from "../../record/collections/head-format.ts";
import { decodePageKey } from "../../record/collections/page-format.ts";
import { RESTORED_PART } from "../../record/collections/restore-format.ts";
import { kindOfType } from "../../record/version.ts";
import type { KeyWrite } from "../export/key-entry.ts";

const COMMAND = "restorecollection";

export class RestoredRows {
  /** The key of each collection with pages, by its id. */
  readonly #owners = new Map<string, string>();

  readonly ofKey = (row: Row): KeyWrite => {
    const { key, value: head, expiryMs, keyType } = row;
    if (keyType === undefined || head === null) return row;
    const id = idOf(head);
    // The id is copied, because a part of a string keeps the whole in memory.
    if (id !== "") this.#owners.set(byteString(bytesOfString(id)), byteString(key));
    const value = encodeWhole(RESTORED_PART, { part: "head", kind: kindOfType(keyType), expiryMs, head });
    return { key, value, expiryMs: 0, command: COMMAND };
  };

  /** Null for the page of a collection that was gone. */
  readonly ofPage = ({ key, value: page }: Row): KeyWrite | null => {
    const owner = this.#owners.get(decodePageKey(key).id);
    if (owner === undefined) return null;
    const value = encodeWhole(RESTORED_PART, { part: "page", key, page });
    return { key: bytesOfString(owner), value, expiryMs: 0, command: COMMAND };
  };
}

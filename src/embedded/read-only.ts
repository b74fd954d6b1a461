/**
 * The option `readOnly`. The node runs as usual on a disk that keeps its changes in memory (env/disk/overlay-disk.ts).
 * The program's writes are refused here, and the node leaves out the background work that would fill that memory.
 */
import { EnvelopeError } from "../core/errors.ts";
import type { Disk } from "../env/disk.ts";
import { OverlayDisk } from "../env/disk/overlay-disk.ts";
import { hasIdentity } from "../node/directory-keys.ts";
import { type Guard, OWN_PROCESS } from "../server/binary/guard.ts";
import { isWrite } from "../server/binary/key-commands.ts";
import { failure } from "../server/binary/replies.ts";
import { mayWrite } from "../server/binary/rights.ts";

export const READ_ONLY_MESSAGE = "the database is read-only, because it was opened with readOnly";
const READ_ONLY = failure("FORBIDDEN", READ_ONLY_MESSAGE);

export const READING_PROCESS: Guard = {
  ...OWN_PROCESS,
  objection: (request) => {
    const writes = request.type === "step" ? request.operations.some(isWrite) : mayWrite(request);
    return writes ? READ_ONLY : null;
  },
};

/** Throws MISSING_FILE if there is no database, which the node would otherwise create in memory. */
export function overlayOf(stored: Disk, directory: string): Disk {
  if (hasIdentity(stored, directory)) return new OverlayDisk();
  throw new EnvelopeError(
    "MISSING_FILE",
    `${directory} holds no database that this user can read, and readOnly creates none`,
  );
}

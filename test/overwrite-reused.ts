/**
 * Loaded before the quick tests. Reused buffers are overwritten after each use, so bytes that outlive their command give
 * a wrong result at once. The variable does the same for the workers of real nodes.
 */
import { overwriteReused } from "../src/core/bytes/slab-bytes.ts";

overwriteReused();
process.env["EDB_OVERWRITE_REUSED"] = "1";

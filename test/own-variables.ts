/** Loaded before all tests. The `ENVELOPEDB_…` variables of the developer's shell would change settings or cause warnings. */
import { realpathSync } from "node:fs";
import { tmpdir } from "node:os";

for (const name of Object.keys(process.env)) {
  if (name.startsWith("ENVELOPEDB_") && !name.startsWith("ENVELOPEDB_TEST_")) delete process.env[name];
}

// On macOS the temporary directory lies behind a link, and some messages name the real path.
process.env["TMPDIR"] = realpathSync(tmpdir());

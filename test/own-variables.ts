/** Loaded before all tests. The `ENVELOPEDB_…` variables of the developer's shell would change settings or cause warnings. */
for (const name of Object.keys(process.env)) {
  if (name.startsWith("ENVELOPEDB_") && !name.startsWith("ENVELOPEDB_TEST_")) delete process.env[name];
}

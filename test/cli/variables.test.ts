/** Which variables of the environment stop a command. */
import { expect, test } from "bun:test";
import { checkVariables } from "../../src/cli/surroundings.ts";

function checkWith(name: string, value: string): void {
  process.env[name] = value;
  try {
    checkVariables(() => undefined);
  } finally {
    delete process.env[name];
  }
}

test.each([
  ["ENVELOPEDB_ENCRYPTION_KEYFILE", "ENCRYPTION_KEY_FILE"],
  ["ENVELOPEDB_ENCYRPTON_KEY_FILE", "ENCRYPTION_KEY_FILE"],
  ["ENVELOPEDB_ENCRYPTION_KEY", "ENCRYPTION_KEY_FILE"],
  ["ENVELOPEDB_ENCRYPTION_KEY_CMD", "ENCRYPTION_KEY_COMMAND"],
  ["ENVELOPEDB_KEY_FILE", "ENCRYPTION_KEY_FILE"],
  ["ENVELOPDB_ENCRYPTION_KEY_FILE", "ENCRYPTION_KEY_FILE"],
  ["EVNELOPEDB_ENCRYPTION_KEY_FILE", "ENCRYPTION_KEY_FILE"],
  ["NVELOPEDB_ENCRYPTION_KEY_FILE", "ENCRYPTION_KEY_FILE"],
  ["envelopedb_encryption_key_file", "ENCRYPTION_KEY_FILE"],
  ["ENVELOPEDB_BACKUP_KEYFILE", "BACKUP_KEY_FILE"],
  ["ENVELOPEDB_TLS_CLIENTS", "TLS_CLIENT"],
  ["ENVELOPEDB_TLS_CERT", "TLS_CERTIFICATE"],
  ["ENVELOPE_DB_ENCRYPTION_KEY", "ENCRYPTION_KEY_FILE"],
  ["ENVELOPEDB_BACKUP_KEY_COMMAND", "BACKUP_KEY_FILE"],
  ["ENVELOPEDB_TSL_PEER", "TLS_PEER"],
  ["ENVELOPEDB_SHARD", "SHARDS"],
])("%s is refused as a misspelling of %s", (name, meant) => {
  expect(() => checkWith(name, "secret")).toThrow(`no subcommand knows ${name}; did you mean ENVELOPEDB_${meant}?`);
});

test.each(["ENCRYPTION_KEY_FILE", "ENCRYPTION_KEY_COMMAND", "BACKUP_KEY_FILE"])("an empty %s is refused", (name) => {
  expect(() => checkWith(`ENVELOPEDB_${name}`, "")).toThrow(`ENVELOPEDB_${name} is empty`);
});

test("the variables of applications and of services stop nothing", () => {
  const own =
    "BUCKET USERNAME URL HOST HOSTS PORT PATH NODES DATABASE DATA_DIR IP CLIENT_ID HTTP_PORT PASSWORD_FILE TLS";
  const ofServices =
    "SERVICE_HOST SERVICE_PORT_HTTP PEERS_PORT PORT_9001_TCP_ADDR ENCRYPTED_SERVICE_HOST ENCRYPTED_PORT";
  for (const name of own.split(" ")) expect(() => checkWith(`ENVELOPEDB_${name}`, "a")).not.toThrow();
  for (const name of ofServices.split(" ")) expect(() => checkWith(`ENVELOPEDB_${name}`, "tcp://db:1")).not.toThrow();
  for (const name of ["ENVELOPEDB", "ENV", "ENVELOPE_DATA"]) expect(() => checkWith(name, "a")).not.toThrow();
});

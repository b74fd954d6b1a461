/**
 * An audit trail in a ledger. Each run changes a role, records the change in the same transaction, and checks that the
 * ledger still begins with all that the run before has seen.
 *
 *   bun audit-trail.ts                              in this process, with its files in ./audit-data
 *   ENVELOPEDB=127.0.0.1:9001 bun audit-trail.ts    on a server or cluster
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { AppendOnlyError, type ConnectOptions, connect, type Database, open } from "envelopedb";
import { verifyProof } from "envelopedb/verify";

interface Grant {
  user: string;
  role: string;
}

type Evidence = Pick<ConnectOptions, "trust" | "heads">;

const address = process.env["ENVELOPEDB"];
/** The public keys and the last verified head of one database. Keep them where its operators cannot change them. */
const EVIDENCE_FILE = `./audit-evidence-${address?.replace(/\W/g, "-") || "local"}.json`;

function database(evidence: Evidence = {}): Promise<Database> {
  return address ? connect({ nodes: [address], ...evidence }) : open({ path: "./audit-data", ...evidence });
}

if (!existsSync(EVIDENCE_FILE)) {
  await using first = await database();
  writeFileSync(EVIDENCE_FILE, JSON.stringify({ trust: await first.trust(), heads: [] }));
}
const { trust, heads } = JSON.parse(readFileSync(EVIDENCE_FILE, "utf8"));
await using db = await database({ trust, heads });

await db.buckets.create("roles", { ifAbsent: true, group: "audit" });
await db.buckets.create("grants", { ifAbsent: true, integrity: "ledger", group: "audit" });
const grants = db.bucket<Grant>("grants");

const key = `grant/${crypto.randomUUID()}`;
await db.transaction(async (tx) => {
  await tx.bucket("roles").put("bob", "auditor");
  await tx.bucket(grants).add(key, { user: "bob", role: "auditor" });
});

try {
  await grants.delete(key);
} catch (error) {
  if (!(error instanceof AppendOnlyError)) throw error;
  console.log("A record cannot be deleted");
}

// This read checks the signatures, and that the ledger extends the kept head. Otherwise it throws ProofError.
const grant = await grants.get(key, { verify: true });
console.log(`Verified: ${grant?.user} is ${grant?.role}`);
writeFileSync(EVIDENCE_FILE, JSON.stringify({ trust, heads: [...db.heads] }));

// A receipt is JSON. Anybody who has the public keys can check it without the database.
const receipt = JSON.stringify(await grants.prove(key));
await verifyProof(receipt, trust, { bucket: "grants", key });
console.log(`The receipt holds, and the ledger has ${(await grants.ledger.info()).records} record(s)`);

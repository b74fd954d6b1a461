/** Heads, proofs and ledgers over RESP and REST: the same content, rights and errors. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { verifyHead, verifyProof } from "../../src/verify.ts";
import { base64, hash } from "../proofs/model.ts";
import { requester, basic, linesOf, type Served, serve } from "./http/served.ts";
import { total } from "./monitor/served-node.ts";
import { exchange } from "./started-port.ts";
import { longTest } from "../scale.ts";

const AUDIT = "/v1/buckets/audit";
/** Its base64 has plus signs and slashes. */
const NONCE = Buffer.alloc(16, 0xfb);
let served: Served;
let redis, trust;
const say = (line: string) => redis.send(line.split(" ")[0], line.split(" ").slice(1)).catch(({ message }) => message);

beforeEach(async () => {
  served = await serve();
  redis = new Bun.RedisClient(`redis://${served.client}`);
  await say("BUCKET CREATE audit INTEGRITY ledger BATCH 2");
  await say("BUCKET CREATE config INTEGRITY state");
  await say("USE audit");
  trust = await say("TRUST");
});
afterEach(() => {
  redis.close();
  return served.database.close();
});

async function addThreeRecords(): Promise<void> {
  await Promise.all(["SET a A", "SET b B", "SET c C"].map(say));
}

test("the commands follow the pipelined writes of their connection", async () => {
  const replies = await Promise.all(["SET a A", "ADD b B", "LEDGER INFO", "SET c C", "PROVE c SINCE 2"].map(say));
  expect(replies[2]).toMatchObject({ records: 2, blocks: 1, batch: 2 });
  expect(await verifyProof(replies[4], trust, { key: "c" })).toMatchObject({ number: 2 });
  expect(JSON.parse(replies[4]).consistency.from).toBe(2);
});

longTest("RESP and REST show the same ledger", async () => {
  await addThreeRecords();
  const { ask } = served;
  const added = await ask(`POST ${AUDIT}/keys/_w/add?keyEncoding=base64url`, Uint8Array.of(0xfe));
  expect([added.status, added.json]).toEqual([201, { number: 3 }]);
  expect((await ask(`POST ${AUDIT}/keys/a/add`, "again")).outcome).toBe("409 APPEND_ONLY");
  expect((await ask("GET /v1/trust")).json).toEqual(JSON.parse(trust));
  const { "last-block": lastBlockHash, ...info } = await say("LEDGER INFO");
  expect((await ask(`GET ${AUDIT}/ledger`)).json).toEqual({ ...info, lastBlockHash });
  const head = await verifyHead((await ask(`GET ${AUDIT}/root`)).text, trust);
  expect(head).toMatchObject({ size: 4, root: info.root, origin: info.origins[0] });
  const records = linesOf(await ask(`GET ${AUDIT}/ledger/records?from=2`));
  expect(records).toMatchObject([
    { number: 2, key: "c", value: "C" },
    { keyBase64: "/w==", valueBase64: "/g==" },
  ]);
  expect(await say("LEDGER RECORDS 2 1")).toEqual([[2, records[0].timeMs, "c", "C", base64(hash("C"))]]);
  const { time: timeMs, ...block } = await say("LEDGER BLOCK 1");
  expect(block).toMatchObject({ first: 2, count: 2, root: info.root, hash: lastBlockHash });
  expect((await ask(`GET ${AUDIT}/ledger/blocks/1`)).json).toEqual({ ...block, timeMs });
  expect(linesOf(await ask(`GET ${AUDIT}/ledger/blocks?limit=1`))).toMatchObject([{ hash: block.previous }]);
  expect(await say("LEDGER BLOCKS 0 9")).toHaveLength(2);
  expect([await say("LEDGER BLOCK 2"), await say("LEDGER RECORDS 4 1")]).toEqual([null, []]);
  expect((await ask(`GET ${AUDIT}/ledger/records?from=4`)).text).toBe("");
});

longTest("a nonce is read in both alphabets of base64, even unescaped in a query", async () => {
  await served.ask("PUT /v1/buckets/config/keys/k", "v");
  for (const nonce of [base64(NONCE), NONCE.toString("base64url")]) {
    const { text } = await served.ask(`GET /v1/buckets/config/keys/k/proof?nonce=${nonce}`);
    expect((await verifyProof(text, trust, { key: "k", nonce: base64(NONCE) })).value).toEqual(Uint8Array.of(0x76));
  }
  await say("USE config");
  await verifyHead(await say(`ROOT NONCE ${base64(NONCE)}`), trust, { nonce: base64(NONCE) });
  expect(await say("LEDGER INFO")).toContain("not created with INTEGRITY ledger");
});

longTest("a long value arrives whole in a record and in its proof", async () => {
  const value = "ü".repeat(200_000);
  const { number } = (await served.ask(`POST ${AUDIT}/keys/long/add`, value)).json;
  expect(linesOf(await served.ask(`GET ${AUDIT}/ledger/records?from=${number}`))[0].value).toBe(value);
  const proved = await verifyProof((await served.ask(`GET ${AUDIT}/keys/long/proof`)).text, trust);
  expect(Buffer.from(proved.value).toString()).toBe(value);
});

longTest("REST follows a ledger, and the wait counts as no slow operation", async () => {
  await addThreeRecords();
  const { records } = await say("LEDGER INFO");
  const response = await fetch(`http://${served.address}${AUDIT}/ledger/records?from=${records}&follow&limit=2`);
  for (const key of ["f1", "f2"]) await Bun.sleep(30).then(() => say(`SET ${key} v`));
  expect(linesOf({ text: await response.text() }).map(({ key }) => key)).toEqual(["f1", "f2"]);
  await say("PROVE a");
  const metrics = (await served.ask("GET /metrics")).text;
  expect(metrics).not.toContain("ledgerWait");
  for (const command of ["prove", "ledger|info", "ledgerRecords"])
    expect([command, total(metrics, "operations_total", { command }) > 0]).toEqual([command, true]);
});

longTest("bad input gets an error that names its cause", async () => {
  await addThreeRecords();
  const refusals = {
    "ROOT NONCE abc": "16 bytes",
    "ROOT NONCE": "syntax",
    "PROVE a SINCE -1": "SINCE",
    "PROVE a SINCE 99999999999999999": "SINCE",
    "PROVE none": "key",
    "LEDGER RECORDS x 1": "whole numbers",
    "LEDGER RECORDS 0 0": "count",
    "LEDGER BLOCK 9223372036854775807": "whole numbers",
    "LEDGER NOTHING": "unknown subcommand",
  };
  for (const [line, cause] of Object.entries(refusals)) expect(await say(line)).toMatch(new RegExp(`^ERR .*${cause}`));
  expect([await say(`LEDGER BLOCK ${2 ** 53 - 1}`), await say(`LEDGER RECORDS ${2 ** 53 - 1} 9`)]).toEqual([null, []]);
  const port = Number(served.client.split(":")[1]);
  expect(await exchange(port, "MULTI\r\nPROVE a\r\nDISCARD\r\n")).toContain("not allowed inside a transaction");
  const outcomes = {
    [`${AUDIT}/root?nonce=abc`]: "400 INVALID_ARGUMENT",
    [`${AUDIT}/keys/none/proof`]: "404 NO_KEY",
    [`${AUDIT}/ledger/blocks/99`]: "404 NO_KEY",
    [`${AUDIT}/ledger/blocks/-1`]: "400 INVALID_ARGUMENT",
    [`${AUDIT}/ledger/records?from=-1`]: "400 INVALID_ARGUMENT",
    "/v1/buckets/0/root": "400 INVALID_ARGUMENT",
    "/v1/buckets/none/ledger/records": "404 NO_BUCKET",
  };
  for (const [path, outcome] of Object.entries(outcomes))
    expect([path, (await served.ask(`GET ${path}`)).outcome]).toEqual([path, outcome]);
});

longTest("REST drops a ledger only with force", async () => {
  await served.ask("PUT /v1/buckets/old", { integrity: "ledger" });
  expect((await served.ask("DELETE /v1/buckets/old")).outcome).toBe("409 APPEND_ONLY");
  expect((await served.ask("DELETE /v1/buckets/old?force=true")).status).toBe(204);
});

longTest("a user who may read only a prefix gets the trust file, and no hashes", async () => {
  await addThreeRecords();
  await say("USER ADD root PASSWORD correct-horse ROLES admin,cluster");
  redis.close();
  redis = new Bun.RedisClient(`redis://root:correct-horse@${served.client}`);
  await say("USER ADD part PASSWORD correct-horse GRANT audit a* read,write");
  await say("USER ADD whole PASSWORD correct-horse GRANT audit * read");
  const lines = ["ROOT", "PROVE a", "LEDGER INFO", "LEDGER RECORDS 0 1", "LEDGER BLOCK 0", "LEDGER BLOCKS 0 1"];
  const paths = ["root", "keys/a/proof", "ledger", "ledger/records", "ledger/blocks", "ledger/blocks/0"];
  for (const user of ["part", "whole"]) {
    const isAllowed = user === "whole";
    const own = new Bun.RedisClient(`redis://${user}:correct-horse@${served.client}`);
    await own.send("USE", ["audit"]);
    expect(await own.send("TRUST", [])).toBe(trust);
    for (const [name, ...words] of lines.map((line) => line.split(" "))) {
      const outcome = await own.send(name, words).then(
        () => "allowed",
        ({ message }) => message,
      );
      expect(outcome).toStartWith(isAllowed ? "allowed" : "NOPERM");
    }
    own.close();
    const ask = requester(served.address, basic(user, "correct-horse"));
    expect((await ask("GET /v1/trust")).status).toBe(200);
    for (const path of paths) expect((await ask(`GET ${AUDIT}/${path}`)).status).toBe(isAllowed ? 200 : 403);
    await using db = await connect({ nodes: [served.client], user, password: "correct-horse", trust });
    const proof = await db
      .bucket("audit")
      .prove("a", { verify: true })
      .catch(({ code }) => code);
    expect(proof).toEqual(isAllowed ? expect.objectContaining({ number: 0 }) : "FORBIDDEN");
  }
});

/** The proofs of a real cluster, checked by libraries of others, and by the bundled verifier in other runtimes. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { launchBrowser, CHROMIUM } from "../../console/browser.ts";
import { TestCluster } from "../test-cluster.ts";

const BUCKET = "audit trail + ü";
const RECORD_COUNT = 70;
const LIE = btoa("a lie");

let cluster;
let trust;
let bundle;
/** Each has a proof; that of a ledger also has an earlier checkpoint, to which its consistency path leads. */
const cases = [];

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 2, workers: 0 });
  const client = await cluster.client([1]);
  const document = async (...words) => JSON.parse(Buffer.from((await client.command(...words)).bytes).toString());
  trust = await document("TRUST");
  await client.command("BUCKET", "CREATE", BUCKET, "INTEGRITY", "ledger", "BATCH", "16");
  await client.command("USE", BUCKET);
  const checkpoints = [(await document("ROOT")).note];
  for (let n = 0; n < RECORD_COUNT; n++) {
    await client.command("SET", `k${n}`, `v${n}`);
    const since = 1 + (((n * 37) % 61) % (n + 1));
    const proof = await document("PROVE", `k${((n * 29) % 53) % (n + 1)}`, "SINCE", String(since));
    checkpoints.push(proof.note);
    cases.push({ proof, earlier: checkpoints[since] });
  }
  await client.command("BUCKET", "CREATE", "config", "INTEGRITY", "state");
  await client.command("USE", "config");
  for (let n = 0; n < 40; n++) {
    await client.command("SET", `k${n}`, "v".repeat(n), ...(n % 2 === 0 ? [] : ["EX", "1000"]));
    cases.push({ proof: await document("PROVE", `k${n}`) }, { proof: await document("PROVE", `absent${n}`) });
  }
  client.close();
  const entrypoints = [join(import.meta.dir, "../../../src/verify.ts")];
  bundle = await (await Bun.build({ entrypoints, target: "browser", minify: true })).outputs[0].text();
});

afterAll(() => cluster?.stop());

function output(command, input) {
  const env = { ...process.env, DENO_DIR: join(cluster.directory, "deno"), DENO_NO_UPDATE_CHECK: "1" };
  const { stdout, stderr, exitCode } = Bun.spawnSync(command, { stdin: Buffer.from(input), env });
  expect([exitCode, stderr.toString()]).toEqual([0, ""]);
  return stdout.toString().trim();
}

test.skipIf(Bun.which("foreign-verifier") === null)("Go's note, merkle and ICS-23 accept proofs, and no lies", () => {
  const present = cases.filter(({ proof }) => proof.value !== null);
  const [record, entry] = [present[RECORD_COUNT - 1], present.at(-1)];
  const wrong = [
    { ...record, proof: { ...record.proof, value: LIE } },
    { ...record, earlier: present[2].proof.note },
    { ...record, proof: { ...record.proof, note: record.proof.note.replace("\n70\n", "\n71\n") } },
    { proof: { ...entry.proof, value: LIE } },
  ];
  expect(output(["foreign-verifier"], JSON.stringify({ trust, cases: [...present, ...wrong] })).split("\n")).toEqual([
    ...Array(RECORD_COUNT + 40).fill("ok"),
    "not included",
    "not consistent",
    expect.stringContaining("invalid signature"),
    "not a member",
  ]);
});

/** An expression that gives the number of accepted proofs, and the reason for rejecting a lie. */
const program = () => `(async () => {
  const { verifyCheckpoint, verifyProof, ProofError } = await import("data:text/javascript;base64,${btoa(bundle)}");
  const { trust, cases } = ${JSON.stringify({ trust, cases })};
  let count = 0;
  for (const { proof, earlier } of cases) {
    await verifyProof(proof, trust, earlier ? { after: await verifyCheckpoint(earlier, trust) } : {});
    count += 1;
  }
  const error = await verifyProof({ ...cases[0].proof, value: "${LIE}" }, trust).catch((thrown) => thrown);
  return [count, error instanceof ProofError, error.message].join();
})()`;
const OUTCOME = "150,true,the record and its path do not lead to the signed root";

for (const command of [
  ["node", "--input-type=module"],
  ["deno", "run", "--quiet", "--no-config", "--ext=js", "-"],
]) {
  test.skipIf(Bun.which(command[0]) === null)(`the bundled verifier runs on ${command[0]}`, () => {
    expect(output(command, `console.log(await ${program()});`)).toBe(OUTCOME);
  });
}

test.skipIf(CHROMIUM === null)("the bundled verifier runs in Chromium", async () => {
  // WebCrypto needs a secure origin, and 127.0.0.1 is one.
  using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("an empty page") });
  await using browser = await launchBrowser();
  const page = await browser.newPage();
  await page.goto(server.url.href);
  expect(await page.evaluate(program())).toBe(OUTCOME);
});

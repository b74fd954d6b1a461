/** Backups to a local S3 server (s3rver) behind a gate that injects its failures, and to a disk without room. */
import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { join } from "node:path";
import S3rver from "s3rver";
import { s3Settings } from "../../../src/tools/backup/locations/s3-settings.ts";
import { fill, refusal, resultOf } from "./backup-kit.ts";
import { runMain, spawnMain, temporaryDirectory } from "../../cli/run-main.ts";
import { cli, contents, serve, type Served } from "../../cli/import/served-database.ts";
import { MIB, SmallDisk, whyNoSmallDisk } from "../faults/small-disk.ts";

const CREDENTIALS = {
  S3_ACCESS_KEY_ID: "S3RVER",
  S3_SECRET_ACCESS_KEY: "S3RVER",
  S3_SESSION_TOKEN: "",
  AWS_SESSION_TOKEN: "",
};
const cleanUp = new AsyncDisposableStack();
let server: Served;
let endpoint: string;
/** Takes a request instead of the S3 server if it returns anything but false. */
let fault: (incoming: IncomingMessage, response: ServerResponse) => unknown;

beforeAll(async () => {
  const directory = cleanUp.use(temporaryDirectory()).path;
  const s3 = new S3rver({
    address: "127.0.0.1",
    port: 0,
    directory,
    silent: true,
    configureBuckets: [{ name: "safe" }],
  });
  const { port } = await s3.run();
  cleanUp.defer(() => s3.close());
  const gate = createServer((incoming, response) => {
    if (fault(incoming, response) !== false) return;
    const { method, url: path, headers } = incoming;
    const passed = request({ host: "127.0.0.1", port, method, path, headers, agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    incoming.pipe(passed.on("error", () => response.destroy()));
  });
  await new Promise<void>((resolve) => gate.listen(0, "127.0.0.1", resolve));
  cleanUp.defer(() => gate.close().closeAllConnections());
  endpoint = `http://127.0.0.1:${gate.address().port}`;
  server = cleanUp.use(await serve({ shards: 2 }));
  await fill(server, 500, 1000);
});

beforeEach(() => {
  fault = () => false;
});
afterAll(() => cleanUp.disposeAsync());

const s3 = (...args: string[]) => runMain([...args, "--s3-endpoint", endpoint], "", CREDENTIALS);
const withServer = (...args: string[]) => s3(...args, "--target", server.address);

test("a killed backup is not listed; the next one reuses its files, survives lost connections and restores", async () => {
  const place = "s3://safe/a b/c";
  const child = spawnMain(["backup", place, "--s3-endpoint", endpoint, "--target", server.address], CREDENTIALS);
  fault = ({ method, url }) => method === "PUT" && url.endsWith(".json") && child.kill("SIGKILL");
  await child.exited;
  expect(await withServer("restore", place)).toMatchObject(refusal("no complete backup"));
  let count = 0;
  fault = ({ socket }) => ++count % 4 === 0 && socket.destroy();
  expect(await resultOf(withServer, "backup", place, "--keep", "1")).toMatchObject({ keys: 500, storedBytes: 0 });
  await resultOf(withServer, "restore", place, "--bucket", "0", "--as", "copy");
  expect(await contents(server.database, "copy")).toEqual(await contents(server.database, "0"));
});

test("a listing of several pages is read to its end", async () => {
  const id = "20300131T120000.000Z-abcd";
  const next = "<IsTruncated>true</IsTruncated><NextContinuationToken>second</NextContinuationToken>";
  const last = `<IsTruncated>false</IsTruncated><Contents><Key>backups/${id}.json</Key></Contents>`;
  fault = ({ url }, response) =>
    url.includes("list-type") &&
    response.end(`<ListBucketResult>${url.includes("=second") ? last : next}</ListBucketResult>`);
  expect((await s3("backup", "verify", "s3://safe")).out).toContain(`s3://safe/backups/${id}.json is missing`);
});

test.each([
  [301, "PermanentRedirect", "--s3-region"],
  [400, "AuthorizationHeaderMalformed", "--s3-region"],
  [507, "XMinioStorageFull", "there is no room"],
  [301, "", "--s3-region"],
  [403, "", "access is denied"],
  [413, "", "too large"],
  [400, "KMS.DisabledException", "KMS key"],
  [400, "SomethingNew", "400 SomethingNew"],
])("%d %s says what to do, and is not retried", async (status, code, advice) => {
  let count = 0;
  const body = code === "" ? "<html><hr>no</html>" : `<Error><Code>${code}</Code><Message>no</Message></Error>`;
  fault = (_, response) => ++count && response.writeHead(status).end(body);
  expect((await withServer("backup", "s3://safe/refused", "--give-up-after", "1s")).err).toContain(advice);
  expect(count).toBe(1);
});

test("a transfer may be slow, but not silent", async () => {
  const id = "20300131T120000.000Z-abcd";
  const pieces = [
    "<ListBucketResult>",
    "<Contents>",
    `<Key>backups/${id}.json</Key>`,
    "</Contents>",
    "</ListBucketResult>",
  ];
  const trickle = async (response: ServerResponse) => {
    for (const piece of pieces) await Bun.sleep(600).then(() => response.write(piece));
    response.end();
  };
  fault = ({ url }, response) => url.includes("list-type") && trickle(response);
  expect((await s3("backup", "list", "s3://safe", "--give-up-after", "0s")).out).toContain(`${id}.json is missing`);
  fault = ({ url }, response) => url.includes("list-type") && response.write(pieces[0]);
  expect(await s3("backup", "list", "s3://safe", "--give-up-after", "0s")).toMatchObject(refusal("no answer"));
  let held = 0;
  fault = (incoming, response) =>
    Number(incoming.headers["content-length"]) > 100_000 &&
    ++held &&
    Bun.sleep(2_500).then(() => incoming.resume().on("end", () => response.end()));
  expect((await withServer("backup", "s3://safe/slow", "--give-up-after", "0s")).code).toBe(0);
  expect(held).toBeGreaterThan(0);
});

test("a backup that the listing does not find fails", async () => {
  for (const prefix of ["a\\b", "./a", "a/../b", ".."]) {
    expect(await withServer("backup", `s3://safe/${prefix}`)).toMatchObject({ code: 2, out: "" });
  }
  fault = ({ url }, response) => url.includes("backups%2F") && response.end("<ListBucketResult></ListBucketResult>");
  expect(await withServer("backup", "s3://safe/unlisted")).toMatchObject(refusal("the listing does not show it"));
});

test("exported credentials win over those of .env, and further variables count where nothing else is set", async () => {
  using folder = temporaryDirectory();
  writeFileSync(join(folder.path, ".env"), "S3_ACCESS_KEY_ID=file\nS3_SECRET_ACCESS_KEY=file\nS3_SESSION_TOKEN=file\n");
  const signedWith = async (env: object, ...flags: string[]) => {
    let seen = "";
    fault = ({ headers }, response) => {
      const [, key, region] = /=(\w+)\/\d+\/([\w-]+)/.exec(headers.authorization);
      seen = [key, region, headers["x-amz-security-token"]].join();
      return response.end("<ListBucketResult></ListBucketResult>");
    };
    const main = join(import.meta.dir, "../../../src/main.ts");
    await Bun.spawn([process.execPath, main, "backup", "list", "s3://safe", ...flags], {
      cwd: folder.path,
      env: { ...env, AWS_EC2_METADATA_DISABLED: "true" },
      stdout: "ignore",
    }).exited;
    return seen;
  };
  const exported = { AWS_ACCESS_KEY_ID: "shell", AWS_SECRET_ACCESS_KEY: "shell", AWS_DEFAULT_REGION: "eu-west-3" };
  const flags = ["--s3-endpoint", endpoint];
  expect(await signedWith({}, ...flags)).toBe("file,auto,file");
  expect(await signedWith(exported, ...flags)).toBe("shell,eu-west-3,");
  expect(await signedWith({ ...exported, S3_ACCESS_KEY_ID: "own", AWS_REGION: "r" }, ...flags)).toBe("own,r,");
  const hostOf = (env: object) => s3Settings({}, { ...exported, ...env }, {}).endpoint.host;
  expect(hostOf({})).toBe("s3.eu-west-3.amazonaws.com");
  expect(hostOf({ AWS_ENDPOINT_URL_S3: "http://new:1" })).toBe("new:1");
  expect(hostOf({ AWS_ENDPOINT_URL_S3: "http://new:1", S3_ENDPOINT: "old:2" })).toBe("old:2");
});

test("a missing bucket and a lost connection say what to do, also in the list of runs", async () => {
  expect((await withServer("backup", "s3://absent")).err).toContain("create the bucket first");
  fault = ({ url, socket }) => url.endsWith(".zst") && socket.destroy();
  expect(await withServer("backup", "s3://safe/lost", "--give-up-after", "200ms")).toMatchObject(
    refusal("check the network"),
  );
  const [run] = JSON.parse(await server.ask("BACKUP", "RUNS")).runs;
  expect(run).toMatchObject({ state: "failed", error: expect.stringContaining("check the network") });
});

test.skipIf(whyNoSmallDisk() !== null)("a full disk leaves earlier backups intact, and can be pruned", async () => {
  const disk = cleanUp.adopt(new SmallDisk(4 * MIB, 0, 0), (one) => one.unmount());
  const { id } = await resultOf(server.cli, "backup", disk.path);
  await fill(server, 500, 1000);
  disk.fill(0, disk.freeBytes);
  expect(await server.cli("backup", disk.path)).toMatchObject(refusal("free some space"));
  expect((await cli("backup", "verify", disk.path)).out).toBe(`backup ${id}: ok\n`);
  expect((await resultOf(cli, "backup", "remove", disk.path, "--backup", id)).freedBytes).toBeGreaterThan(500_000);
});

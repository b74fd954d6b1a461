/** Backups to SeaweedFS, which checks signatures and checksums. Skipped if `weed` is not installed. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { S3Location, s3Address } from "../../../src/tools/backup/locations/s3-location.ts";
import { sendToS3 } from "../../../src/tools/backup/locations/s3-request.ts";
import { s3Settings } from "../../../src/tools/backup/locations/s3-settings.ts";
import { runMain, temporaryDirectory } from "../../cli/run-main.ts";
import { contents, serve, type Served } from "../../cli/import/served-database.ts";
import { fill, refusal, resultOf } from "./backup-kit.ts";
import { until } from "../../until.ts";
import { freePorts } from "../free-ports.ts";

const PORTS = ["s3", "master", "volume", "filer"].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);
const CREDENTIALS = {
  S3_ACCESS_KEY_ID: "writer",
  S3_SECRET_ACCESS_KEY: "secret",
  S3_SESSION_TOKEN: "",
  AWS_SESSION_TOKEN: "",
};
const identity = (name: string, actions: string[]) => ({
  name,
  actions,
  credentials: [{ accessKey: name, secretKey: "secret" }],
});

describe.skipIf(Bun.which("weed") === null)("SeaweedFS", () => {
  const cleanUp = new AsyncDisposableStack();
  let server: Served;
  let s3Endpoint: string;
  const settings = () => s3Settings({ s3Endpoint }, CREDENTIALS, {});
  const s3As = (env: object, ...args: string[]) =>
    runMain([...args, "--s3-endpoint", s3Endpoint], "", { ...CREDENTIALS, ...env });
  const s3 = (...args: string[]) => s3As({}, ...args);
  const withServer = (...args: string[]) => s3(...args, "--target", server.address);

  beforeAll(async () => {
    const { path } = cleanUp.use(temporaryDirectory());
    const identities = [identity("writer", ["Admin"]), identity("reader", ["Read", "List"])];
    writeFileSync(join(path, "s3.json"), JSON.stringify({ identities }));
    const ports = await freePorts(PORTS.length);
    const flags = [
      ...["-ip=127.0.0.1", "-master.telemetry=false", `-dir=${path}`, "-master.volumeSizeLimitMB=64", "-volume.max=50"],
      ...["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-master.electionTimeout=500ms", "-volume.minFreeSpace=0"],
      ...[`-s3.localSocket=${path}/s3.sock`, `-filer.localSocket=${path}/filer.sock`],
      ...PORTS.map((flag, i) => `${flag}=${ports[i]}`),
    ];
    const weed = Bun.spawn(["weed", "server", ...flags], {
      cwd: path,
      env: { PATH: process.env.PATH },
      stdout: "ignore",
      stderr: "ignore",
    });
    cleanUp.defer(async () => {
      weed.kill("SIGKILL");
      await weed.exited;
    });
    s3Endpoint = `http://127.0.0.1:${ports[0]}`;
    for (const path of ["safe", "safe/probe"]) {
      const put = () =>
        sendToS3(
          { ...settings(), ...settings().keys },
          { method: "PUT", path, body: new Uint8Array(path === "safe" ? 0 : 9_999) },
          5_000,
        );
      await until(() =>
        put().then(
          ({ status }) => status === 200,
          () => Bun.sleep(100).then(() => false),
        ),
      );
    }
    server = cleanUp.use(await serve({ shards: 2 }));
    await fill(server, 500, 10_000);
  });
  afterAll(() => cleanUp.disposeAsync());

  test("backups are taken, pruned, verified and restored below a prefix that needs escaping", async () => {
    const place = "s3://safe/a b+é&(*)'=/c";
    await resultOf(withServer, "backup", place);
    await server.ask("SET", "later", "1");
    const { id } = await resultOf(withServer, "backup", place, "--keep", "1");
    expect((await s3("backup", "verify", place)).out).toBe(`backup ${id}: ok\n`);
    await resultOf(withServer, "restore", place, "--bucket", "0", "--as", "copy");
    expect(await contents(server.database, "copy")).toEqual(await contents(server.database, "0"));
    const other = new Bun.S3Client({
      endpoint: s3Endpoint,
      bucket: "safe",
      accessKeyId: "writer",
      secretAccessKey: "secret",
    });
    expect((await other.file(`${place.slice("s3://safe/".length)}/backups/${id}.json`).json()).content.id).toBe(id);
  });

  test("an upload that is damaged on its way is refused, and sent again", async () => {
    let damaged = 0;
    using proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const body = request.method === "PUT" ? await request.bytes() : undefined;
        if (body?.length > 10_000 && damaged++ === 0) body[5_000] ^= 1;
        const { pathname, search } = new URL(request.url);
        return fetch(s3Endpoint + pathname + search, { method: request.method, headers: request.headers, body });
      },
    });
    const args = ["backup", "s3://safe/damaged", "--s3-endpoint", proxy.url.origin, "--target", server.address];
    expect(await runMain(args, "", CREDENTIALS)).toMatchObject({
      code: 0,
      err: expect.stringContaining("trying again"),
    });
    expect((await s3("backup", "verify", "s3://safe/damaged")).code).toBe(0);
  });

  test("refusals are named, and a prefix that the store shortens fails", async () => {
    const args = ["backup", "s3://safe/refused", "--target", server.address];
    expect(await s3As({ S3_ACCESS_KEY_ID: "reader" }, ...args)).toMatchObject(refusal("access is denied"));
    expect((await s3As({ S3_SECRET_ACCESS_KEY: "wrong" }, ...args)).err).toContain("SignatureDoesNotMatch");
    expect(await withServer("backup", "s3://safe/a//b")).toMatchObject(refusal("the listing does not show it"));
  });

  test("a listing of more than 1,000 files is complete", async () => {
    const retries = { giveUpAfterMs: 20_000, signal: new AbortController().signal, onRetry: () => {} };
    const location = new S3Location(s3Address("s3://safe/many"), settings(), async () => settings().keys, retries);
    for (let i = 0; i < 1_010; i++) await location.write(`files/${i}`, new Uint8Array(0));
    expect(new Set((await location.list("files")).map(({ name }) => name)).size).toBe(1_010);
  });
});

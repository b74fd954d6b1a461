/** Which store a backup goes to, and with which keys. S3, STS and the container's agent are one local server. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { s3Settings } from "../../../src/tools/backup/locations/s3-settings.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";

const SOURCE = join(import.meta.dir, "../../../src");
const LIST = [join(SOURCE, "main.ts"), "backup", "list", "s3://safe"];
const KEYS = { AWS_ACCESS_KEY_ID: "shell", AWS_SECRET_ACCESS_KEY: "secret" };
const ROLE = "arn:aws:iam::123456789012:role/backup";
const requests = new Set<string>();
let issuedCount = 0;

const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: answer });
const url = (store: string) => `http://127.0.0.1:${server.port}/${store}`;
afterAll(() => server.stop(true));

async function answer(request: Request): Promise<Response> {
  const store = new URL(request.url).pathname.split("/")[1];
  if (store === "sts" || store === "agent") {
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    const keys = { AccessKeyId: `role${++issuedCount}`, SecretAccessKey: "secret", Expiration };
    if (store === "agent") return Response.json({ ...keys, Token: `token${issuedCount}` });
    const action = new URLSearchParams(await request.text()).get("Action");
    const tag = (name: string, content: string) => `<${name}>${content}</${name}>`;
    const fields = Object.entries({ ...keys, SessionToken: `token${issuedCount}` }).map((pair) => tag(...pair));
    return new Response(tag(`${action}Response`, tag(`${action}Result`, tag("Credentials", fields.join("")))));
  }
  const [, key, region] = /=(\w+)\/\d+\/([\w-]+)/.exec(request.headers.get("authorization"));
  requests.add([store, key, region, request.headers.get("x-amz-security-token")].join());
  if (key === "role1") return new Response("<Error><Code>ExpiredToken</Code></Error>", { status: 400 });
  if (request.method === "PUT") return new Response("", { status: 403 });
  return request.url.includes("?") ? new Response("<ListBucketResult/>") : new Response("", { status: 404 });
}

async function run(variables: object, files: Record<string, string> = {}, args = LIST) {
  using folder = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder.path, name), content);
  requests.clear();
  issuedCount = 0;
  const local = { AWS_EC2_METADATA_DISABLED: "true", AWS_ENDPOINT_URL_STS: url("sts"), AWS_CONFIG_FILE: "config" };
  const env = { ...local, HOME: folder.path, ...variables };
  const child = Bun.spawn([process.execPath, ...args], { cwd: folder.path, env, stdout: "ignore", stderr: "pipe" });
  return { err: await child.stderr.text(), code: await child.exited, requests: [...requests] };
}

test("variables that name different stores cause a warning, unless the flag decides", async () => {
  const both = { ...KEYS, AWS_ENDPOINT_URL: url("a"), AWS_ENDPOINT_URL_S3: url("b") };
  expect(await run(both)).toMatchObject({
    requests: ["a,shell,auto,"],
    err: expect.stringContaining(`${url("a")} from AWS_ENDPOINT_URL, and not ${url("b")} from AWS_ENDPOINT_URL_S3`),
  });
  expect((await run(both, {}, [...LIST, "--s3-endpoint", url("a")])).err).not.toContain("warning");
});

test("a store from .env causes a warning, unless it is exported too", async () => {
  const files = { ".env": `S3_ENDPOINT=${url("a")}` };
  expect((await run(KEYS, files)).err).toContain(`${url("a")} from S3_ENDPOINT in a .env file`);
  expect((await run({ ...KEYS, S3_ENDPOINT: url("a") }, files)).err).not.toContain("warning");
});

test("an embedded database warns too", async () => {
  const program = `const db = await require("${SOURCE}/embedded.ts").open({ path: ":memory:" });
    await db.backup("s3://safe").catch(() => db.close());`;
  const { err } = await run({ ...KEYS, S3_ENDPOINT: url("a"), AWS_ENDPOINT_URL: url("b") }, {}, ["-e", program]);
  expect(err).toContain(`from S3_ENDPOINT, and not ${url("b")} from AWS_ENDPOINT_URL`);
});

test("without the flag, as in an embedded database, keys and AWS_ENDPOINT_URL choose that store", () => {
  const variables = { ...KEYS, AWS_ENDPOINT_URL: url("a") };
  const { endpoint, warnings } = s3Settings({}, variables, variables);
  expect([endpoint.href, warnings]).toEqual([url("a"), []]);
});

const OWN = { S3_ACCESS_KEY_ID: "own", S3_SECRET_ACCESS_KEY: "secret" };

test.each([
  [{ ...KEYS, AWS_SESSION_TOKEN: "t" }, {}, "t"],
  [{}, { ...OWN, S3_SESSION_TOKEN: "t" }, "t"],
  [{ ...KEYS, ...OWN, AWS_SESSION_TOKEN: "t" }, {}, ""],
  [{ ...KEYS, ...OWN, AWS_ACCESS_KEY_ID: "own", AWS_SESSION_TOKEN: "t" }, {}, "t"],
  [{ ...KEYS, S3_SESSION_TOKEN: "other", AWS_SESSION_TOKEN: "t" }, {}, "t"],
  [KEYS, { AWS_SESSION_TOKEN: "t" }, ""],
  [{ AWS_SESSION_TOKEN: "t" }, KEYS, ""],
  [{ ...OWN, S3_ACCESS_KEY_ID: "ASIA1", AWS_SESSION_TOKEN: "t" }, {}, "t"],
])("a token goes only with its keys, case %#", (exported, file, token) => {
  expect(s3Settings({}, { ...file, ...exported }, exported).keys.sessionToken).toBe(token);
});

test.each([
  ["cn-northwest-1", "amazonaws.com.cn"],
  ["eusc-de-east-1", "amazonaws.eu"],
  ["us-isob-east-1", "sc2s.sgov.gov"],
  ["us-gov-west-1", "amazonaws.com"],
])("the region %s lies in %s", (s3Region, domain) => {
  const s3Endpoint = `s3.${s3Region}.${domain}`;
  expect(s3Settings({ s3Region }, KEYS, KEYS).endpoint.host).toBe(s3Endpoint);
  expect(s3Settings({ s3Endpoint }, KEYS, KEYS).region).toBe(s3Region);
});

const config = `[profile base]
aws_access_key_id = base
aws_secret_access_key = secret
region = eu-west-3
services = stores
[services stores]
s3 =
  endpoint_url = ${url("profile")}
[profile role]
role_arn = ${ROLE}
source_profile = base
`;
const STORE = { AWS_ENDPOINT_URL_S3: url("a") };

test("a profile gives keys and a region, and its other store is named", async () => {
  expect(await run({ ...STORE, AWS_PROFILE: "base" }, { config })).toMatchObject({
    requests: ["a,base,eu-west-3,"],
    err: expect.stringContaining(`not ${url("profile")} from the profile base`),
  });
});

test("the store of a profile is used, but does not move backups that have keys in variables", () => {
  const profile = { name: "default", endpoint: url("profile"), region: "eu-west-3" };
  expect(s3Settings({}, {}, {}, profile)).toMatchObject({ endpoint: new URL(url("profile")), warnings: [] });
  const { endpoint, warnings } = s3Settings({}, KEYS, KEYS, profile);
  expect([endpoint.host, warnings]).toEqual(["s3.us-east-1.amazonaws.com", [expect.stringContaining(url("profile"))]]);
});

test.each([
  ["a profile", { AWS_PROFILE: "role" }],
  ["a web identity", { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: "identity" }],
  ["a container", { AWS_CONTAINER_CREDENTIALS_FULL_URI: url("agent") }],
])("the role of %s gets new keys when its keys have expired", async (_, variables) => {
  expect(await run({ ...STORE, ...variables }, { config, identity: "jwt" })).toMatchObject({
    code: 0,
    requests: ["a,role1,auto,token1", "a,role2,auto,token2"],
  });
});

test.each([
  [{}, "S3 needs credentials"],
  [{ AWS_PROFILE: "typo", AWS_CONTAINER_CREDENTIALS_FULL_URI: url("agent") }, "typo"],
])("missing credentials are refused before any request, case %#", async (variables, reason) => {
  const refusal = { code: 2, requests: [], err: expect.stringContaining(reason) };
  expect(await run({ ...STORE, ...variables })).toMatchObject(refusal);
});

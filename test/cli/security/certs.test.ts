/** The files of `certs`: names and usages of each certificate, that no file is overwritten, and their renewal. */
import { expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { appendFileSync, chmodSync, copyFileSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { writeCertificates } from "../../../src/cli/security/certs.ts";
import { longTest } from "../../scale.ts";
import { runMain, temporaryDirectory } from "../run-main.ts";

const SERVER = "1.3.6.1.5.5.7.3.1";
const CLIENT = "1.3.6.1.5.5.7.3.2";

function certificate(out: string, name: string): X509Certificate {
  return new X509Certificate(readFileSync(join(out, `${name}.pem`)));
}

test("an authority, nodes with their names, clients for calling only, keys for the owner only", async () => {
  using directory = temporaryDirectory();
  const out = join(directory.path, "certs");
  const flags = ["certs", "--out", out, "--cluster", "orders", "--hosts", "db.example,127.0.0.1,::1"];
  const run = await runMain([...flags, "--nodes", "n1,n2", "--clients", "alice", "--days", "90"]);
  expect(run).toMatchObject({ code: 0, err: "" });
  expect(run.out).toContain(`--tls-certificate ${join(out, "n1.pem")}`);
  const names = ["alice", "ca", "n1", "n2"];
  expect(readdirSync(out).sort()).toEqual(names.flatMap((name) => [`${name}-key.pem`, `${name}.pem`]));
  for (const name of names) expect(statSync(join(out, `${name}-key.pem`)).mode & 0o777).toBe(0o600);
  const ca = certificate(out, "ca");
  const [alice, n1] = [certificate(out, "alice"), certificate(out, "n1")];
  expect([ca.ca, n1.ca, alice.ca]).toEqual([true, false, false]);
  expect([n1.verify(ca.publicKey), alice.verify(ca.publicKey)]).toEqual([true, true]);
  expect([n1.keyUsage, alice.keyUsage]).toEqual([[SERVER, CLIENT], [CLIENT]]);
  expect(alice.subject).toBe("CN=alice");
  for (const name of ["DNS:n1.orders", "DNS:db.example", "IP Address:127.0.0.1"])
    expect(n1.subjectAltName).toContain(name);
  expect(n1.publicKey.asymmetricKeyDetails).toMatchObject({ namedCurve: "prime256v1" });
  const days = (Date.parse(n1.validTo) - Date.now()) / 86_400_000;
  expect(Math.round(days)).toBe(90);

  const again = await runMain([...flags, "--nodes", "n2,n3", "--clients", ""]);
  expect(again).toMatchObject({ code: 2, out: "" });
  expect(again.err).toMatch(/n2.pem is there already.*--renew/);
  expect(readdirSync(out)).not.toContain("n3.pem");

  expect(await runMain([...flags, "--nodes", "n3", "--clients", ""])).toMatchObject({ code: 0, err: "" });
  expect(certificate(out, "n3").verify(ca.publicKey)).toBe(true);
});

longTest("names that cannot be files are refused", async () => {
  using directory = temporaryDirectory();
  for (const nodes of ["../n1", "n1,,n2", "n1,n1", "ca"]) {
    const run = await runMain(["certs", "--out", directory.path, "--nodes", nodes]);
    expect([nodes, run.code]).toEqual([nodes, 2]);
  }
  expect(readdirSync(directory.path)).toEqual([]);
});

longTest(
  "a renewal keeps keys, names and modes, and is signed by the listed authority whose key is there",
  async () => {
    using directory = temporaryDirectory();
    const [out, next] = [join(directory.path, "certs"), join(directory.path, "next")];
    const base = { cluster: "orders", hosts: ["db.example", "10.0.0.1", "::1", "fd00::a:1"], days: 1 };
    await writeCertificates({ ...base, out, nodes: ["n1", "n2"], clients: ["alice"] });
    await writeCertificates({ ...base, out: next, nodes: [], clients: [] });
    const texts = () =>
      readdirSync(out)
        .sort()
        .map((name) => [name, readFileSync(join(out, name), "utf8")]);
    const renew = (...flags: string[]) => runMain(["certs", "--out", out, "--renew", ...flags]);
    const facts = (name: string) => {
      const { subject, subjectAltName, keyUsage } = certificate(out, name);
      const [key, { mode }] = [readFileSync(join(out, `${name}-key.pem`), "utf8"), statSync(join(out, `${name}.pem`))];
      return {
        subject,
        subjectAltName,
        keyUsage,
        key,
        mode,
        fits: certificate(out, name).checkPrivateKey(createPrivateKey(key)),
      };
    };
    chmodSync(join(out, "n1.pem"), 0o644);
    const names = ["n1", "n2", "alice"];
    const [factsBefore, textsBefore] = [names.map(facts), texts()];
    expect(await renew("--nodes", "n1,n9")).toMatchObject({ code: 2, err: expect.stringContaining("n9.pem") });
    expect(texts()).toEqual(textsBefore);

    rmSync(join(out, "ca-key.pem"));
    expect(await renew()).toMatchObject({ code: 2, err: expect.stringContaining("ca-key.pem cannot be read") });
    expect((await runMain(["certs", "--out", out, "--nodes", "n3", "--clients", ""])).code).toBe(2);
    expect(readdirSync(out)).not.toContain("ca-key.pem");
    copyFileSync(join(next, "ca-key.pem"), join(out, "ca-key.pem"));
    expect(await renew()).toMatchObject({ code: 2, err: expect.stringContaining("is not the key of an authority") });

    appendFileSync(join(out, "ca.pem"), readFileSync(join(next, "ca.pem")));
    expect(await renew()).toMatchObject({ code: 0, err: "" });
    expect(names.map(facts)).toEqual(factsBefore);
    for (const name of names) {
      expect(certificate(out, name).verify(certificate(next, "ca").publicKey)).toBe(true);
      expect(Math.round((Date.parse(certificate(out, name).validTo) - Date.now()) / 86_400_000)).toBe(365);
    }
    expect((await renew("--nodes", "n2", "--hosts", "new.example")).out).toMatch(/^renewed \S+n2.pem for 365 days\n$/);
    expect(facts("n2").subjectAltName).toBe("DNS:n2.orders, DNS:new.example");
    // The authority lasts ten years.
    expect(await renew("--nodes", "n2", "--days", "3650")).toMatchObject({
      code: 0,
      err: expect.stringMatching(/the authority in \S+ca.pem ends on .* before the new certificates/),
    });
  },
);

longTest("a forgotten --cluster, and a key in the place of an authority, are named", async () => {
  using directory = temporaryDirectory();
  const out = directory.path;
  await writeCertificates({ out, cluster: "orders", nodes: [], hosts: [], clients: [], days: 1 });
  const add = (...flags) => runMain(["certs", "--out", out, "--clients", "", ...flags]);
  expect((await add("--nodes", "n4")).err).toContain("need --cluster orders");
  expect(await add("--nodes", "n5", "--cluster", "orders")).toMatchObject({ code: 0, err: "" });
  const asked = await runMain(["doctor", "--target", "127.0.0.1:1", "--tls-authority", join(out, "ca-key.pem")]);
  expect(asked.err).toContain("contains no certificate");
});

/**
 * Runs the commands of the guide on security as printed: the recipe for production, a renewal, a change of the
 * authority and a rolling restart. Each machine is a directory, and each of its addresses a port of 127.0.0.1.
 */
import { afterAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { connect } from "../../../src/client.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { codeIn, sectionOf } from "../../docs/pages.ts";
import { PROGRAM } from "../../program.ts";
import { until } from "../../until.ts";
import { freePorts } from "../free-ports.ts";

const NODES = [1, 2, 3];
const TEST_MS_MAX = 600_000;
/** Shared machines stall for longer than a usual election timeout. */
const SETTINGS = {
  ENVELOPEDB_SHARDS: "2",
  ENVELOPEDB_WORKERS: "0",
  ENVELOPEDB_ELECTION_MS: "1500",
  ENVELOPEDB_REQUEST_TIMEOUT_MS: "60000",
};
const COMMAND = PROGRAM.map((word) => `"${word}"`).join(" ");
const directory = temporaryDirectory();
const ports = await freePorts(9);
const running = new Map<number, Subprocess>();

/** `port KIND N` prints the client (0), peer (1) or HTTP (2) port of node N. */
const PRELUDE = `envelopedb() { ${COMMAND} "$@"; }
port() { echo ${ports.join(" ")} | cut -d " " -f $((3 * $1 + $2)); }
scp() { for last; do :; done; while [ $# -gt 1 ]; do cp "$1" "$last"; shift; done; }
`;

afterAll(async () => {
  for (const node of running.values()) node.kill("SIGKILL");
  await Promise.all(Array.from(running.values(), (node) => node.exited));
  directory[Symbol.dispose]();
});

function blocksUnder(heading: string): string[] {
  const blocks = sectionOf("docs/guide/security.md", heading).matchAll(/```console\n([^`]*)```/g);
  return Array.from(blocks, ([, code]) =>
    code
      .replace(/10\.0\.0\.(\d|\$N):9(\d)01/g, (_, node, kind) => `127.0.0.1:$(port ${kind} ${node})`)
      .replaceAll("10.0.0.$N:", () => "machine$N")
      .replace(/10\.0\.0\.\d/g, "127.0.0.1"),
  );
}

async function run(script: string): Promise<string> {
  const child = Bun.spawn(["sh", "-euc", PRELUDE + script], { cwd: directory.path, stderr: "pipe" });
  const [out, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect(await child.exited, `${script}\n${out}${errors}`).toBe(0);
  return out;
}

const read = (path: string): string => readFileSync(join(directory.path, path), "utf8");
const logOf = (node: number): string => read(`machine${node}/log`);

/** Runs a step, and waits until each node has logged that it uses the new files. */
async function change(script: string, what: "certificate" | "authorities"): Promise<void> {
  const count = (node: number): number => logOf(node).split(`new connections use the new ${what}`).length;
  const before = NODES.map(count);
  await run(script);
  for (const node of running.values()) node.kill("SIGHUP");
  await until(() => NODES.every((node, i) => count(node) > before[i]));
}

test(
  "the guide leads to three nodes with TLS, whose certificates, authority and processes change under load",
  async () => {
    const [prepare, startNode] = blocksUnder("Three nodes for production");
    const [login] = blocksUnder("Connecting with TLS");
    const [renew] = blocksUnder("Changing certificates");
    const [listBoth, replaceCertificates, removeOld] = blocksUnder("Changing the authority");
    const variables = `${login.match(/^export .*/gm).join("\n")}\n`;
    const wait = codeIn(sectionOf("docs/guide/upgrading.md", "Rolling restarts")).find((code) => code.includes("wait"));
    expect(`${prepare}${startNode}`.replaceAll("\\\n", "").trim().split("\n").length).toBeLessThanOrEqual(5);
    const start = (node: number): void => {
      // The node gets the variables of the operator's shell too.
      const command = startNode.trim().replace("envelopedb", () => `exec ${COMMAND}`);
      const script = `${PRELUDE}${variables}cd machine$N; ${command} >> log 2>&1`;
      const env = { ...process.env, N: String(node), ...SETTINGS };
      running.set(node, Bun.spawn(["sh", "-euc", script], { cwd: directory.path, env }));
    };
    for (const node of NODES) mkdirSync(join(directory.path, `machine${node}`));
    await run(prepare);
    NODES.forEach(start);
    await run(login);

    const nodes = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
    const password = read("certs/password").trim();
    const failures: unknown[] = [];
    /** Counts in one key until the returned function is called. */
    const write = async (key: string) => {
      const tls = { ca: read("certs/ca.pem") };
      const database = await connect({ nodes, user: "root", password, tls, timeoutMs: 120_000 });
      let isOver = false;
      const counting = (async () => {
        for (let count = 1; (!isOver || count === 1) && failures.length === 0; count++) {
          const said = await database.bucket("0").increment(key).then(String, String);
          if (said !== String(count)) failures.push(`${key}: ${said} instead of ${count}`);
          await Bun.sleep(20);
        }
      })();
      return async () => {
        isOver = true;
        await counting;
        await database.close();
      };
    };
    const stopFirst = await write("first");
    await change(renew, "certificate");
    await change(listBoth, "authorities");
    const stopSecond = await write("second");
    await stopFirst();
    await change(replaceCertificates, "certificate");
    await change(removeOld, "authorities");

    for (const node of NODES) {
      running.get(node).kill("SIGTERM");
      expect(await running.get(node).exited).toBe(0);
      start(node);
      // The only target is the node that is starting.
      await run(`${variables}${wait} --target ${nodes[node - 1]}`);
    }
    await stopSecond();
    expect(failures).toEqual([]);

    const headers = { authorization: `Basic ${btoa(`root:${password}`)}` };
    const tls = { ca: read("next/ca.pem") };
    const metrics = await (await fetch(`https://127.0.0.1:${ports[6]}/metrics`, { headers, tls })).text();
    const endSeconds = Date.parse(new X509Certificate(read("certs/n1.pem")).validTo) / 1000;
    expect(metrics).toContain(`envelopedb_certificate_expiry_timestamp_seconds ${endSeconds}\n`);
    expect(metrics).toContain('envelopedb_certificate_expiry_info{kind="own",subject="CN=n1.orders",path="n1.pem"} 1');
    // The disk of a starved machine may seem to hang.
    const lines = NODES.flatMap((node) => logOf(node).split("\n")).filter((line) => !line.includes("the disk hangs"));
    expect(lines.filter((line) => /"level":50|ENVELOPEDB_|certificate waits|by others/i.test(line))).toEqual([]);
  },
  TEST_MS_MAX,
);

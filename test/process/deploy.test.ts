/** The files of deploy/: a tool of its kind accepts each, and their settings, probes and metrics exist. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { itemsOf } from "../../src/core/settings/setting-types.ts";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { validate } from "dockerfile-utils";
import manifest from "../../package.json" with { type: "json" };
import { connect } from "../../src/client.ts";
import { resolveSettings, settingDocs } from "../../src/node/config.ts";
import { queueFamilies } from "../../src/modules/queues/ports/metrics.ts";
import { metricsOf } from "../../src/server/monitor/metrics.ts";
import { ROOT, textOf } from "../docs/pages.ts";
import { PROGRAM } from "../program.ts";
import { type ServedNode, serveNode } from "../server/monitor/served-node.ts";
import { until } from "../until.ts";
import { freePorts } from "./free-ports.ts";

const TOOL_MS_MAX = 60_000;
const COMPOSE = "deploy/docker/compose.yaml";
const KUBERNETES = "deploy/kubernetes/envelopedb.yaml";
const dockerfile = textOf("deploy/docker/Dockerfile");
const dashboard = textOf("deploy/grafana/envelopedb.json");
const alerts = textOf("deploy/prometheus/alerts.yml");
const scratch = mkdtempSync(join(tmpdir(), "edb-deploy-"));
let node: ServedNode;

beforeAll(async () => {
  node = await serveNode({ path: join(scratch, "data"), workers: 1, shards: 2 });
}, TOOL_MS_MAX);

afterAll(async () => {
  await node[Symbol.asyncDispose]();
  rmSync(scratch, { recursive: true, force: true });
});

/** A test in which `run` starts a program and expects its success. Skipped if the program is not installed. */
function withTool(program: string, name: string, check: (run: (args: string[], input?: string) => string) => unknown) {
  const run = (args: string[], input = ""): string => {
    const { exitCode, stdout, stderr } = Bun.spawnSync([program, ...args], { cwd: ROOT, stdin: Buffer.from(input) });
    expect(exitCode, `${stdout}${stderr}`).toBe(0);
    return `${stdout}${stderr}`;
  };
  test.skipIf(Bun.which(program) === null)(name, async () => void (await check(run)), TOOL_MS_MAX);
}

function written(name: string, text: string): string {
  writeFileSync(join(scratch, name), text);
  return join(scratch, name);
}

/** The settings of a container of the image. */
function settingsWith(variables: Record<string, string>) {
  const ofImage = [...dockerfile.matchAll(/^ENV (\w+)=(.*)/gm)].map(([, name, value]) => [name, value]);
  // Compose replaces a variable that is not set by its default.
  const given = Object.entries(variables).map(([name, value]) => [name, value.replace(/^\$\{\w+:-(.*)\}$/, "$1")]);
  const environment = Object.fromEntries([...ofImage, ...given]);
  const known = settingDocs().map(({ variable }) => variable);
  expect(Object.keys(environment).filter((name) => name.startsWith("ENVELOPEDB_") && !known.includes(name))).toEqual(
    [],
  );
  return resolveSettings({ flags: {}, environment, file: null, cores: 64 });
}

withTool("promtool", "promtool accepts the metrics, also with quotes in a bucket's name", async (run) => {
  await node.say("USE", 'a"} 1 # é');
  await node.say("SET", "k", "v");
  const metrics = await node.metrics();
  expect(metrics).toContain('bucket="a\\"} 1 # é"');
  expect(run(["check", "metrics"], metrics)).toBe("");
});

withTool("promtool", "promtool accepts configuration and rules, and each alert fires when it should", (run) => {
  run(["check", "config", "deploy/prometheus/prometheus.yml"]);
  run(["test", "rules", "deploy/prometheus/alerts.test.yml"]);
  const names = /EnvelopeDB\w+/g;
  expect(textOf("deploy/prometheus/alerts.test.yml").match(names)).toEqual(alerts.match(names));
});

withTool("promtool", "promtool accepts the queries of the dashboard", (run) => {
  const targets = JSON.parse(dashboard).panels.flatMap((panel) => panel.targets ?? []);
  const rules = targets.map(({ expr }, i) => ({
    record: `panel${i}`,
    expr: expr.replaceAll("$__rate_interval", "1m"),
  }));
  expect(rules.length).toBeGreaterThan(20);
  run(["check", "rules", written("panels.yml", JSON.stringify({ groups: [{ name: "panels", rules }] }))]);
});

/** Panels that show 0 on a healthy lone node with little data. */
const AT_REST = ["Changes of leader in 10 minutes", "Compaction debt", "Ring fill"];

/** Two scrapes: one of a new node, and one after reads, writes, an error, a job and transactions of both kinds. */
async function scrapesAroundLoad(): Promise<Map<string, string>[]> {
  await using loaded = await serveNode({ path: join(scratch, "loaded"), workers: 1, shards: 2, compression: "zstd" });
  const scrape = async () =>
    new Map([...(await loaded.metrics()).matchAll(/^(\w.*) (\S+)$/gm)].map(([, series, value]) => [series, value]));
  const before = await scrape();
  await using db = await connect({ nodes: [loaded.client] });
  await db.buckets.create("shop");
  const keys = Array.from({ length: 100 }, (_, i) => `k${i}`);
  await Promise.all(keys.map((key) => db.bucket("shop").put(key, "text ".repeat(50))));
  await loaded.say("FLUSH");
  for (const key of keys) await Promise.all([key, `${key}-absent`].map((one) => db.bucket("shop").get(one)));
  await db.bucket("shop").increment("k1").catch(String);
  await db.transaction((tx) => tx.bucket("shop").put("draft", 1));
  await db.transaction(async (tx) =>
    tx.bucket("shop").put("open", (await Array.fromAsync(tx.bucket("shop").scan())).length),
  );
  await db.queue("mail").add(1);
  return [before, await scrape()];
}

withTool("promtool", "each panel of the dashboard shows an ordinary load", async (run) => {
  const [before, after] = await scrapesAroundLoad();
  const input_series = [...after].map(([series, value]) => ({
    series: `${series.replace(/\}$/, ",").replace(/^\w+$/, "$&{")}job="edb",instance="n1"}`,
    values: `${before.get(series) ?? 0} ${value}`,
  }));
  // A lone node has no peer that could lag.
  const panels = JSON.parse(dashboard).panels.filter(({ targets, title }) => targets && title !== "Lag in entries");
  const promql_expr_test = panels.flatMap(({ title, targets }) =>
    targets.map(({ expr }) => {
      const query = expr.replaceAll("$job", "edb").replaceAll("$instance", "n1").replaceAll("$__rate_interval", "2m");
      const shown = `group((${query}) ${AT_REST.includes(title) ? ">=" : ">"} 0)`;
      return { expr: shown, eval_time: "1m", exp_samples: [{ labels: "{}", value: 1 }] };
    }),
  );
  // Most typed transactions are drafts, which have a counter of their own.
  const { targets } = panels.find(({ title }) => title.startsWith("Transactions"));
  expect(targets.map(({ expr }) => expr).join()).toContain("transactions_drafts_total");
  run([
    "test",
    "rules",
    written("load.yml", JSON.stringify({ tests: [{ interval: "1m", input_series, promql_expr_test }] })),
  ]);
});

withTool(process.execPath, "the dashboard has Grafana's schema", (run) => {
  symlinkSync(join(ROOT, "node_modules"), join(scratch, "node_modules"));
  const file = written("dashboard.ts", `export const dashboard: import("@grafana/schema").Dashboard = ${dashboard};`);
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    module: "preserve",
    types: [],
    lib: ["es2022"],
  };
  run([
    "node_modules/typescript-7/bin/tsc",
    "-p",
    written("tsconfig.json", JSON.stringify({ compilerOptions, files: [file] })),
  ]);
});

test("rules and dashboard name only metrics that exist", async () => {
  const known = [...metricsOf(await node.report("figures")), ...queueFamilies([], 0)].map(({ name }) => name);
  const used = `${alerts}${dashboard}`.match(/\b(envelopedb|process)_\w+/g)!;
  expect(used.filter((name) => !known.includes(name.replace(/(?<=seconds)_(bucket|sum|count)$/, "")))).toEqual([]);
});

withTool("systemd-analyze", "systemd accepts the unit without a warning", (run) => {
  const unit = textOf("deploy/systemd/envelopedb.service").replace("/usr/local/bin/envelopedb", process.execPath);
  expect(run(["verify", written("envelopedb.service", unit)])).not.toContain("envelopedb.service");
});

test("the unit's settings keep the data where it may write", () => {
  const file = { path: "node.toml", text: textOf("deploy/systemd/node.toml") };
  const { data } = resolveSettings({ flags: {}, environment: {}, file, cores: 2 });
  expect(textOf("deploy/systemd/envelopedb.service")).toContain(`StateDirectory=${data.replace("/var/lib/", "")}\n`);
});

test("the Dockerfile is valid, and builds files of its context with this version of Bun", () => {
  expect(validate(dockerfile)).toEqual([]);
  expect(dockerfile).toContain(`oven/bun:${manifest.devDependencies.bun}-slim\n`);
  const copied = [...dockerfile.matchAll(/^COPY (\w.*) \S+$/gm)].flatMap(([, names]) => names.split(" "));
  expect(copied.sort()).toEqual(textOf("deploy/docker/Dockerfile.dockerignore").match(/(?<=^!).*/gm));
  expect(copied.filter((name) => !existsSync(join(ROOT, name)))).toEqual([]);
});

withTool("docker-compose", "Compose accepts its file", (run) => run(["-f", COMPOSE, "config", "--quiet"]));

test("the services of Compose are each other's peers", () => {
  const { services } = Bun.YAML.parse(textOf(COMPOSE));
  const peers = Object.keys(services).map((name) => ({ name, address: `${name}:9101` }));
  for (const { name } of peers) expect(settingsWith(services[name].environment)).toMatchObject({ id: name, peers });
  for (const { environment, ports } of Object.values(services)) {
    const { announceHost, announceClientPort } = settingsWith(environment);
    expect(ports).toContain(`${announceHost}:${announceClientPort}:9001`);
  }
});

/** The variables that the commands of a service of Compose and of a pod pass to the node. */
function startedWith(changes: Record<string, string>): Record<string, string>[] {
  const bin = mkdtempSync(join(scratch, "bin-"));
  writeFileSync(join(bin, "envelopedb"), '#!/bin/sh\n[ "$*" = node ] && env', { mode: 0o755 });
  const { n2 } = Bun.YAML.parse(textOf(COMPOSE)).services;
  const { spec } = Bun.YAML.parse(textOf(KUBERNETES)).find(({ kind }) => kind === "StatefulSet");
  const [{ command, args, env }] = spec.template.spec.containers;
  const ofPod = env.map(({ name, value = "envelopedb-0" }) => [name, value.replace(/\$\(\w+\)/g, "envelopedb-0")]);
  expect(n2.environment.ENVELOPEDB_INSECURE_PEERS).toMatch(/^\$\{ENVELOPEDB_INSECURE_PEERS:-false\}$/);
  return [
    [[...n2.entrypoint, ...n2.command].map((word) => word.split("$$").join("$")), n2.environment],
    [[...command, ...args], Object.fromEntries(ofPod)],
  ].map(([words, variables]) => {
    const env = { ...variables, ...changes, PATH: `${bin}:${process.env.PATH}` };
    const seen = [...String(Bun.spawnSync(words, { env }).stdout).matchAll(/^(\w+)=(.*)/gm)];
    return Object.fromEntries(seen.map((match) => match.slice(1)));
  });
}

test.each([
  ["false", {}, { tlsPeer: "on", insecurePeers: false }],
  ["true", {}, { tlsPeer: "off", insecurePeers: true }],
  ["true", { ENVELOPEDB_TLS_CLIENT: "off", ENVELOPEDB_TLS_HTTP: "off" }, { tlsPeer: "off" }],
  ["true", { ENVELOPEDB_TLS_CLIENT: "required" }, { tlsPeer: "off", tlsClient: "required" }],
  ["true", { ENVELOPEDB_TLS_HTTP: "on" }, { tlsPeer: "off", tlsHttp: "on" }],
])("with ENVELOPEDB_INSECURE_PEERS=%s and %j, the containers start a node with %j", (value, more, expected) => {
  for (const variables of startedWith({ ENVELOPEDB_INSECURE_PEERS: value, ...more }))
    expect(settingsWith(variables)).toMatchObject(expected);
});

test("certs.sh gives each service of Compose only its own files, renews them, and a node serves with them", async () => {
  // A checkout in which no command envelopedb is installed.
  const folder = join(scratch, "checkout/deploy/docker");
  mkdirSync(folder, { recursive: true });
  for (const name of ["src", "node_modules"]) symlinkSync(join(ROOT, name), join(scratch, "checkout", name));
  const script = join(folder, "certs.sh");
  copyFileSync(join(ROOT, "deploy/docker/certs.sh"), script);
  const certificates = [1, 2].map(() => {
    const { exitCode, stderr } = Bun.spawnSync(["sh", "-c", 'umask 077; sh "$0"', script], {
      env: { PATH: "/usr/bin:/bin" },
    });
    expect(exitCode, String(stderr)).toBe(0);
    return readFileSync(join(folder, "tls/n2/n2.pem"), "utf8");
  });
  // Any user of a container can read its mount, and no other user of the machine can reach it.
  const modes = ["tls", "tls/n2", "tls/n2/n2-key.pem"].map((name) => statSync(join(folder, name)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o755, 0o644]);
  expect(certificates[1]).not.toBe(certificates[0]);
  for (const { environment, volumes } of Object.values(Bun.YAML.parse(textOf(COMPOSE)).services)) {
    const [source, target] = volumes[1].split(":");
    const { tlsAuthority, tlsKey, tlsCertificate } = settingsWith(environment);
    const mounted = readdirSync(join(folder, source)).map((name) => `${target}/${name}`);
    expect(mounted.sort()).toEqual([tlsAuthority, tlsKey, tlsCertificate]);
  }

  const [started] = startedWith({ ENVELOPEDB_INSECURE_PEERS: "true", ENVELOPEDB_TLS_HTTP: "on" });
  const ofTls = Object.entries(started).filter(([name]) => /_(TLS|INSECURE|ID)/.test(name));
  const env = Object.fromEntries(ofTls.map(([name, value]) => [name, value.replace("/tls/", `${folder}/tls/n2/`)]));
  const [client, peer, http] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const flags = ["--data", join(scratch, "n2"), "--shards", "1", "--client", client, "--peer", peer, "--http", http];
  await using child = Bun.spawn([...PROGRAM, "node", ...flags], { env, stdout: "ignore", stderr: "ignore" });
  const tls = { ca: readFileSync(join(folder, "certs/ca.pem"), "utf8") };
  const isReady = () =>
    fetch(`https://${http}/health/ready`, { tls }).then(
      ({ ok }) => ok,
      () => false,
    );
  await until(async () => child.exitCode !== null || (await isReady()));
  expect(child.exitCode).toBeNull();
});

test("the commented lines of the templates turn on TLS for all ports", () => {
  const enabled = (path: string): string =>
    textOf(path).replace(/# (?=tls[A-Z]|.*(_TLS_|HTTPS|\/tls[:/]\S*( #|, ")))/g, "");
  const file = { path: "node.toml", text: enabled("deploy/systemd/node.toml") };
  const { n2 } = Bun.YAML.parse(enabled(COMPOSE)).services;
  const { spec } = Bun.YAML.parse(enabled(KUBERNETES)).find(({ kind }) => kind === "StatefulSet");
  const [{ env, readinessProbe }] = spec.template.spec.containers;
  const variables = env.map(({ name, value = "envelopedb-0" }) => [name, value.replace(/\$\(\w+\)/g, "envelopedb-0")]);
  const ofUnit = resolveSettings({ flags: {}, environment: {}, file, cores: 2 });
  for (const settings of [ofUnit, settingsWith(n2.environment), settingsWith(Object.fromEntries(variables))]) {
    const tlsKey = expect.stringContaining(`/${settings.id}-key.pem`);
    expect(settings).toMatchObject({ tlsClient: "on", tlsPeer: "on", tlsHttp: "on", tlsKey });
  }
  expect([n2.volumes[1], readinessProbe.httpGet.scheme]).toEqual(["./tls/n2:/tls:ro", "HTTPS"]);
});

test("containers are limited to 1.5 times the planned memory, as the guide says", () => {
  const { spec } = Bun.YAML.parse(textOf(KUBERNETES)).find(({ kind }) => kind === "StatefulSet");
  const [{ env, resources }] = spec.template.spec.containers;
  const services = Object.values(Bun.YAML.parse(textOf(COMPOSE)).services);
  const pairs = [
    [env.find(({ name }) => name === "ENVELOPEDB_MEMORY_BYTES").value, resources.limits.memory],
    ...services.map((service) => [service.environment.ENVELOPEDB_MEMORY_BYTES, service.mem_limit]),
  ];
  const gibibytes = (size: string): number => Number(/^([\d.]+)g/i.exec(size)[1]);
  for (const [plan, limit] of pairs) expect(gibibytes(limit)).toBe(1.5 * gibibytes(plan));
  expect(textOf("docs/guide/sizing.md")).toContain("a limit of 1.5 times `memoryBytes`");
});

test("a tainted machine does not count in the spread of pods, and minDomains can be enabled", () => {
  const spreadIn = (text: string) =>
    Bun.YAML.parse(text).find(({ kind }) => kind === "StatefulSet").spec.template.spec.topologySpreadConstraints;
  const spread = { maxSkew: 1, whenUnsatisfiable: "DoNotSchedule", nodeTaintsPolicy: "Honor" };
  expect(spreadIn(textOf(KUBERNETES))).toMatchObject([spread]);
  expect(spreadIn(textOf(KUBERNETES).replace("# minDomains", "minDomains"))).toMatchObject([{ minDomains: 3 }]);
});

test("the guide's steps for a lost volume delete the claim of the pod before the pod", () => {
  const { metadata, spec } = Bun.YAML.parse(textOf(KUBERNETES)).find(({ kind }) => kind === "StatefulSet");
  const pod = `${metadata.name}-0`;
  const claim = `${spec.volumeClaimTemplates[0].metadata.name}-${pod}`;
  // A claim stays while its pod exists, so the first command must not wait.
  const steps = `kubectl delete pvc ${claim} --wait=false\nkubectl delete pod ${pod}\n`;
  expect(textOf("docs/guide/deploying.md").includes(steps)).toBe(true);
});

test("only the group of a pod may read its secret", () => {
  const { spec } = Bun.YAML.parse(textOf(KUBERNETES)).find(({ kind }) => kind === "StatefulSet").spec.template;
  expect([spec.volumes[0].secret.defaultMode, spec.securityContext.fsGroup]).toEqual([
    0o440,
    spec.securityContext.runAsGroup,
  ]);
});

withTool("kubernetes-validate", "the manifests have the schemas of Kubernetes", (run) => {
  expect(run(["--strict", KUBERNETES]).match(/ passed /g)).toHaveLength(5);
});

test("only roll.sh replaces pods, and it stops no ready pod while another one is down", () => {
  const { spec } = Bun.YAML.parse(textOf(KUBERNETES)).find(({ kind }) => kind === "StatefulSet");
  expect([spec.podManagementPolicy, spec.updateStrategy]).toEqual(["Parallel", { type: "OnDelete" }]);
  // Each line is one round: the observed generation, the available pods, and the outdated pods.
  const rounds = ["1 3", "2 2 True,p0 False,p1 True,p2", "2 2 True,p0 True,p2", "2 3 True,p0 True,p2"];
  written("rounds", `${[...rounds, "2 2 True,p2", "2 3 True,p2", "2 2", "2 3"].join("\n")}\n`);
  const fakes = `
    exec 3<"${scratch}/rounds" 4>&2
    sleep() { read -r seen up old <&3; }
    kubectl() {
      case "$3 $4" in
        "get statefulset") echo "$2,2,$seen,new,3,$up" ;;
        "get pods") for one in $old; do echo "$one"; done ;;
        *) echo "$up available: $3 $5" >&4 ;;
      esac
    }
    sleep`;
  const script = `${fakes}\n${textOf("deploy/kubernetes/roll.sh")}`;
  const { exitCode, stdout, stderr } = Bun.spawnSync(["sh", "-c", script, "roll.sh", "-n", "shop"]);
  expect(String(stderr).trim().split("\n")).toEqual([
    "2 available: delete p1",
    "3 available: create /api/v1/namespaces/shop/pods/p0/eviction",
    "3 available: create /api/v1/namespaces/shop/pods/p2/eviction",
  ]);
  expect([exitCode, String(stdout)]).toEqual([
    0,
    expect.stringMatching(/2 of 3 pods are available\nall pods run new\n$/),
  ]);
});

test.each([
  ["a pod of the new revision is down", "False,p1 False,p2", "False,p0", []],
  ["a replaced pod has not come back", "False,p1 True,p2", "", []],
  ["the new revision works", "False,p1 True,p2", "True,p0", ["p1"]],
  ["all pods are down", "False,p0 False,p1 False,p2", "", ["p0", "p1"]],
])("roll.sh does not spread a bad revision: %s", (_, outdated, updated, deleted) => {
  const fakes = `
    sleep() { exit; }
    kubectl() {
      case "$*" in
        "get statefulset"*) echo "shop,2,2,new,3,2" ;;
        *hash!=*) for one in ${outdated}; do echo "$one"; done ;;
        *hash=*) echo "${updated}" ;;
        *) echo "$3" >&2 ;;
      esac
    }`;
  const { exitCode, stderr } = Bun.spawnSync(["sh", "-c", `${fakes}\n${textOf("deploy/kubernetes/roll.sh")}`]);
  expect([exitCode, String(stderr).match(/\S+/g) ?? []]).toEqual([0, deleted]);
});

test("the pods are each other's peers, and their probes succeed", async () => {
  const { metadata, spec } = Bun.YAML.parse(textOf(KUBERNETES)).find(({ kind }) => kind === "StatefulSet");
  const [container] = spec.template.spec.containers;
  const pods = Array.from({ length: spec.replicas }, (_, i) => `${metadata.name}-${i}`);
  const variables = container.env.map(({ name, value = pods[0] }) => [
    name,
    value.replaceAll("$(NAMESPACE)", "shop").replaceAll("$(ENVELOPEDB_ID)", pods[0]),
  ]);
  const { peers, httpHosts, announceHost } = settingsWith(Object.fromEntries(variables));
  for (const host of [metadata.name, `${pods[0]}.${spec.serviceName}`]) {
    const names = ["", ".shop", ".shop.svc", ".shop.svc.cluster.local"].map((domain) => host + domain);
    expect(itemsOf(httpHosts)).toEqual(expect.arrayContaining(names));
  }
  expect(announceHost).toBe(`${pods[0]}.${spec.serviceName}.shop.svc.cluster.local`);
  expect(peers).toEqual(pods.map((name) => ({ name, address: `${name}.${spec.serviceName}:9101` })));
  for (const probe of ["startupProbe", "livenessProbe", "readinessProbe"]) {
    expect((await node.request(container[probe].httpGet.path)).status).toBe(200);
  }
});

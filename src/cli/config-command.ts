/** `config get`, `set` and `unset`: the settings of running nodes. */
import type { Command } from "commander";
import { replyText } from "./resp/reply.ts";
import { utf8 } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import { globMatches } from "../core/text/glob.ts";
import type { ClusterReport, Reports } from "../core/reports/node-figures.ts";
import { visibleJson } from "../core/text/visible-text.ts";
import { addTargetOptions, type TargetFlags, targetsOf } from "./target-options.ts";
import { textTable } from "./text-table.ts";

const MARKS = { node: "live", cluster: "shared" } as const;

export function addConfig(program: Command): void {
  const config = program.command("config").description("show and change the settings of running nodes");
  addTargetOptions(config.command("get"))
    .description("settings of all nodes; * marks a value that was changed at run time")
    .argument("[pattern]", "a name, or a glob of names", "*")
    .option("--json", "print it as one line of JSON", false)
    .action(showSettings);
  addTargetOptions(config.command("set"))
    .description("change settings, and keep the change: live ones on the target, shared ones on all nodes")
    .argument("<name>")
    .argument("<value>")
    .argument("[more...]", "further names and values")
    .action((name: string, value: string, more: string[], flags: TargetFlags) =>
      change(flags, ["SET", name, value, ...more]),
    );
  addTargetOptions(config.command("unset"))
    .description("return settings to the values with which the nodes were started")
    .argument("<names...>")
    .action((names: string[], flags: TargetFlags) => change(flags, ["UNSET", ...names]));
}

async function ask(flags: TargetFlags, command: readonly string[]): Promise<string> {
  const { answer, connectForAdmin } = await import("./cluster/cluster-admin.ts");
  using client = await connectForAdmin(targetsOf(flags));
  return replyText(await answer(client, command)) ?? "";
}

async function change(flags: TargetFlags, words: readonly string[]): Promise<void> {
  await ask(flags, ["CONFIG", ...words]);
  process.stdout.write("OK\n");
}

async function showSettings(pattern: string, flags: TargetFlags & { json: boolean }): Promise<void> {
  const all = JSON.parse(await ask(flags, ["REPORT", "SETTINGS"])) as ClusterReport<Reports["settings"]>;
  const glob = utf8(pattern.toLowerCase());
  const nodes = all.nodes.map((node) => {
    return { ...node, report: node.report?.filter(({ name }) => globMatches(glob, utf8(name.toLowerCase()))) ?? null };
  });
  const chosen = nodes.find(({ name }) => name === all.node)?.report ?? [];
  if (chosen.length === 0) throw new EnvelopeError("INVALID_ARGUMENT", `no setting matches '${pattern}'`);
  const rows = chosen.map(({ name, live }) => {
    const values = nodes.map(({ report, problem }) => {
      const state = report?.find((other) => other.name === name);
      return state === undefined ? `(${problem ?? "unknown"})` : `${state.value}${state.changed ? " *" : ""}`;
    });
    return [name, live === null ? "restart" : MARKS[live], ...values];
  });
  const table = textTable([["setting", "change", ...nodes.map(({ name }) => name)], ...rows]);
  process.stdout.write(`${flags.json ? visibleJson(JSON.stringify({ ...all, nodes })) : table}\n`);
}

/** Finds the database whose settings `tune` improves: a node, or the members that `cluster` runs on this machine. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { RealDisk } from "../../env/disk/real-disk.ts";
import type { NodeSettings } from "../../node/config.ts";
import { withStoredShape } from "../../node/stored-shape.ts";
import { CLUSTER_DATA, FIRST_PORT, NODES } from "../cluster/cluster-commands.ts";
import { type Layout, layoutOf, memberFlags, membersIn } from "../cluster/cluster-layout.ts";
import { hasDatabase, settingsOf } from "../node-settings.ts";
import { shellWord, typedCommand } from "../own-command.ts";

export interface TunedDatabase {
  /** The settings with which it runs. In a cluster, they are those of the first member. */
  readonly settings: NodeSettings;
  /** The directory that holds all its data. */
  readonly data: string;
  /** The sentence that says how to start it with the settings file. */
  readonly startAdvice: string;
}

/** Throws CONFIG, CORRUPTION, IO. */
export function tunedDatabase(config: string): TunedDatabase {
  const configFile = existsSync(config) ? config : null;
  const command = (...words: string[]): string => typedCommand([...words, "--config", config].map(shellWord).join(" "));
  const disk = new RealDisk();
  const given = settingsOf({ flags: {}, configFile });
  const { data } = given;
  const [member] = hasDatabase(data) ? [] : membersIn(data);
  if (member === undefined)
    return { settings: withStoredShape(given, disk), data, startAdvice: `Start the node with: ${command("node")}` };
  const { peers } = withStoredShape({ ...given, data: join(data, member) }, disk);
  const layout = layoutOf(peers, data) ?? { nodes: peers.length, basePort: FIRST_PORT };
  const flags = {
    ...memberFlags({ ...layout, port: layout.basePort, clear: false }, { data }),
    data: join(data, member),
  };
  const settings = withStoredShape(settingsOf({ flags, configFile }), disk);
  const startAdvice = `Stop the cluster, and start it with: ${command("cluster", ...clusterFlags(layout, data))}`;
  return { settings, data, startAdvice };
}

function clusterFlags({ nodes, basePort }: Layout, data: string): string[] {
  return [
    ...(nodes === NODES ? [] : ["--nodes", String(nodes)]),
    ...(basePort === FIRST_PORT ? [] : ["--base-port", String(basePort)]),
    ...(data === CLUSTER_DATA ? [] : ["--data", data]),
  ];
}

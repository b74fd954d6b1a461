/** The settings of `node --help` by topic, in the order in which an operator needs them. */
import type { SettingName } from "../node/config.ts";

const GROUPS: Readonly<Record<string, readonly SettingName[]>> = {
  "The node and its addresses": ["id", "cluster", "data", "client", "http", "peer"],
  "The cluster": ["peers", "join", "joinTimeoutMs", "rack", "replicationFactor", "shards", "heartbeatMs", "electionMs"],
  "Users and certificates": [
    ...(["initialUser", "initialPasswordFile", "insecureOpen", "loginTimeoutMs", "loginChecks"] as const),
    ...(["tlsCertificate", "tlsKey", "tlsAuthority", "tlsClient", "tlsPeer", "tlsHttp"] as const),
    ...(["httpHosts", "httpCorsOrigins", "httpSessionMs"] as const),
  ],
  "Clients and their limits": [
    ...(["keyBytesMax", "valueBytesMax", "argumentsMax", "lineBytesMax", "requestTimeoutMs"] as const),
    ...(["connectionsMax", "requestsInflightMax", "requestsPerSecond", "rateDelayMs", "clientMemoryBytes"] as const),
    ...(["outputBytesMax", "outputIdleMs", "frameIdleMs", "bucketsCreateByUse", "debugCommands"] as const),
    ...(["scriptTimeMs", "scriptStallMs", "scriptMemoryBytes"] as const),
    ...(["notifyKeyspaceEvents", "trackedKeysMax"] as const),
  ],
  "Durability, logs and audit": [
    "durability",
    "logLevel",
    "logModules",
    "slowLogMicros",
    "slowLogEntries",
    "otlpEndpoint",
    "auditFileBytes",
    "auditFilesKept",
  ],
  "Processor and memory": [
    "cores",
    "workers",
    "compactors",
    "memoryBytes",
    "memtableBytes",
    "blockCacheBytes",
    "rowCacheBytes",
  ],
};
const REST = "Tuning";

export function groupOf(setting: SettingName): string {
  return Object.entries(GROUPS).find(([, names]) => names.includes(setting))?.[0] ?? REST;
}

/** Settings in the order of their groups. */
export function byGroup<Doc extends { readonly name: SettingName }>(docs: readonly Doc[]): readonly Doc[] {
  const order = [...Object.keys(GROUPS), REST];
  return [...docs].sort((a, b) => order.indexOf(groupOf(a.name)) - order.indexOf(groupOf(b.name)));
}

/** The columns of the lists of `top`, the most important first. */
import { keyLabel, typedKey } from "../../core/text/shown-bytes.ts";
import type { HotKey } from "../../core/reports/key-use-report.ts";
import { showBytes, showCount, showMs, showPercent, showRate, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import type { NamedLoad, NodeRow } from "../../tools/diagnostics/overview.ts";
import type { ReplicaRow, ShardRow } from "../../core/reports/shard-rows.ts";
import { type Column, List } from "./screen.ts";

function figure<Row>(
  title: string,
  width: number,
  rank: (row: Row) => number | null,
  show: (value: number | null) => string,
): Column<Row> {
  return { title, width, rank, text: (row) => show(rank(row)) };
}

const showEntries = (count: number | null): string => showCount(count, "entry", "entries");
const showOps = (count: number | null): string => showCount(count, "op");
const showNumber = (value: number | null): string => String(value ?? UNKNOWN);

export function nodeList(): List<NodeRow> {
  return new List<NodeRow>([
    { title: "NODE", width: 5, text: ({ name }) => visibleText(name) },
    { title: "STATE", width: 11, text: ({ state }) => state },
    figure("LOAD", 12, (row) => row.opsPerSecond, showRate),
    figure("P99", 8, (row) => row.p99Ms, showMs),
    figure("CPU", 6, (row) => row.cpu, showPercent),
    figure("MEMORY", 9, (row) => row.residentBytes, showBytes),
    figure("LEADS", 6, (row) => row.leads, showNumber),
    figure("LAG", 14, (row) => row.lagEntries, showEntries),
    figure("CLIENTS", 8, (row) => row.connections, showNumber),
    figure("DISK FREE", 10, (row) => row.diskFreeBytes, showBytes),
    figure("UPTIME", 9, (row) => row.uptimeMs, showMs),
    { title: "RACK", width: 9, text: ({ rack }) => visibleText(rack || UNKNOWN) },
  ]);
}

export function shardList(): List<ShardRow> {
  return new List<ShardRow>([
    { title: "SHARD", width: 6, text: ({ shard }) => String(shard) },
    { title: "LEADER", width: 14, text: ({ leader }) => visibleText(leader ?? "none") },
    figure("SIZE", 9, (row) => row.bytes, showBytes),
    figure("LAG", 15, (row) => row.lagEntries, showEntries),
    figure("TERM", 6, (row) => row.term, showNumber),
    figure("COMMIT", 12, (row) => row.commitIndex, showNumber),
    figure("REPLICAS", 9, (row) => row.replicas.length, showNumber),
  ]);
}

export function replicaList(): List<ReplicaRow> {
  return new List<ReplicaRow>([
    { title: "REPLICA", width: 14, text: ({ shard, node }) => `shard ${shard} on ${visibleText(node)}` },
    { title: "ROLE", width: 12, text: ({ role }) => role },
    figure("LAG", 14, (row) => row.lagEntries, showEntries),
    figure("SIZE", 9, (row) => row.bytes, showBytes),
    figure("MEMTABLE", 9, (row) => row.memtableFill, showPercent),
    { title: "TABLES/LEVEL", width: 15, text: ({ tablesPerLevel }) => tablesPerLevel.join("/") || UNKNOWN },
    figure("DEBT", 9, (row) => row.debtBytes, showBytes),
    figure("APPLIED", 12, (row) => row.appliedIndex, showNumber),
  ]);
}

export function loadList(title: string): List<NamedLoad> {
  const columns: Column<NamedLoad>[] = [
    { title, width: 16, text: ({ name }) => visibleText(name) },
    figure("LOAD", 12, (row) => row.opsPerSecond, showRate),
    figure("READS", 12, (row) => row.readsPerSecond, showRate),
    figure("WRITES", 12, (row) => row.writesPerSecond, showRate),
    figure("P99", 8, (row) => row.p99Ms, showMs),
  ];
  return new List(columns, 1);
}

export function hotKeyList(): List<HotKey> {
  const columns: Column<HotKey>[] = [
    { title: "KEY", width: 40, text: ({ key, isCut }) => (isCut ? `${key}…` : keyLabel(typedKey(key))) },
    figure("USES", 14, (row) => row.reads + row.writes, showOps),
    figure("READS", 14, (row) => row.reads, showOps),
    figure("WRITES", 14, (row) => row.writes, showOps),
  ];
  return new List(columns, 1);
}

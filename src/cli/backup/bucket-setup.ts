/** Prepares a bucket for a restore, and gives it its settings afterwards: quotas and rates must not hinder the load. */
import { durabilityText } from "../../core/durability.ts";
import { type ClusterLink, textsOf } from "../resp/cluster-link.ts";
import { isNumbered, type SavedBucket } from "./saved-catalog.ts";

const NO_LIMITS = ["0", "KEYS", "0", "RATE", "0"];

/** The bucket must exist. */
export async function hasKeys(link: ClusterLink, name: string): Promise<boolean> {
  return (await link.commandIn(name, "RANDOMKEY")).kind !== "null";
}

/** A named bucket is created again, because its durability cannot be changed. */
export async function makeEmpty(link: ClusterLink, { name, profile: { durability } }: SavedBucket): Promise<void> {
  if (isNumbered(name)) return resetNumbered(link, name);
  if (await exists(link, name)) await change(link, "DROP", name, []);
  await change(link, "CREATE", name, durability === undefined ? [] : ["DURABILITY", durabilityText(durability)]);
}

export async function applySettings(link: ClusterLink, { name, profile }: SavedBucket): Promise<void> {
  const { quotaBytes, quotaKeys, rate, historyMs, changesMs } = profile;
  if (historyMs + changesMs > 0) {
    await link.change(null, ["BUCKET", "ALTER", name, "HISTORY", `${historyMs}`, "CHANGES", `${changesMs}`]);
  }
  if (quotaBytes + quotaKeys + rate === 0) return;
  await link.change(null, ["BUCKET", "QUOTA", name, `${quotaBytes}`, "KEYS", `${quotaKeys}`, "RATE", `${rate}`]);
}

async function resetNumbered(link: ClusterLink, name: string): Promise<void> {
  if (await hasKeys(link, name)) await link.change(name, ["FLUSHDB"], async () => !(await hasKeys(link, name)));
  const info = textsOf(await link.command("BUCKET", "INFO", name));
  const isSet = (fields: RegExp): boolean =>
    info.some((word, at) => fields.test(word) && /^[1-9]/.test(info[at + 1] ?? ""));
  if (isSet(/^quota|^rate/)) await link.change(null, ["BUCKET", "QUOTA", name, ...NO_LIMITS]);
  if (isSet(/^history|^changes/))
    await link.change(null, ["BUCKET", "ALTER", name, "HISTORY", "off", "CHANGES", "off"]);
}

async function change(link: ClusterLink, action: "DROP" | "CREATE", name: string, options: string[]): Promise<void> {
  const hasArrived = async (): Promise<boolean> => (await exists(link, name)) === (action === "CREATE");
  await link.change(null, ["BUCKET", action, name, ...options], hasArrived);
}

async function exists(link: ClusterLink, name: string): Promise<boolean> {
  return textsOf(await link.command("BUCKET", "LIST")).includes(name);
}

/** Decides the next layout of the ring from the members and from the progress of a move. Any thread. */
import type { NodeId } from "../../../core/ids.ts";
import type { MemberRecord } from "../../../record/system/member-format.ts";
import type { Host, Layout } from "../../../record/system/ring-format.ts";

export function firstLayout(members: readonly MemberRecord[], self: NodeId): Layout {
  return settled(1, hostsAmong(members, [self]));
}

/**
 * The layout that must replace this one because members have joined, left or changed their rack; null if there is none.
 * A move that is under way begins again with the same former hosts, because only those are known to have all keys.
 */
export function layoutForMembers(layout: Layout, members: readonly MemberRecord[]): Layout | null {
  const hosts = hostsAmong(members, layout.holders);
  const staying = layout.holders.filter((id) => members.some((member) => member.id === id && member.forced !== true));
  const isSame = JSON.stringify(hosts) === JSON.stringify(layout.hosts) && staying.length === layout.holders.length;
  if (isSame || hosts.length === 0) return null;
  const formerHosts = layout.phase === "moving" ? layout.formerHosts : layout.hosts;
  const holders = [...new Set([...staying, ...hosts.map(({ id }) => id)])];
  return { number: layout.number + 1, phase: "moving", hosts, formerHosts, holders };
}

/** The layout that follows when every holder has finished a sweep in this one. */
export function layoutAfterSweeps(layout: Layout): Layout {
  const number = layout.number + 1;
  return layout.phase === "moving"
    ? { ...layout, number, phase: "cleaning", formerHosts: [] }
    : settled(number, layout.hosts);
}

function settled(number: number, hosts: readonly Host[]): Layout {
  return { number, phase: "settled", hosts, formerHosts: [], holders: hosts.map(({ id }) => id) };
}

/** A member that has never connected gets no keys, because its name may only be reserved. */
function hostsAmong(members: readonly MemberRecord[], known: readonly NodeId[]): readonly Host[] {
  return members
    .filter(({ id, state, incarnation }) => state === "member" && (incarnation !== "" || known.includes(id)))
    .map(({ id, rack }) => ({ id, rack }));
}

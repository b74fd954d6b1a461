/** Administration of the members of the cluster. Main thread only. */
import { isAddress } from "../../core/address.ts";
import type { RepairStart } from "../../core/reports/quorum-report.ts";
import type { Waiting } from "../../core/waiting.ts";
import { isMemberName, isReplicationFactor } from "../../record/system/member-format.ts";
import { act, type Actor, perform } from "./actor.ts";
import { invalidArgument } from "../../core/errors.ts";

/** Reserves the name for a node that will join from this address. */
export function addMember(actor: Actor, name: string, address: string): Waiting {
  return perform(actor, act("member|add", name), function* () {
    if (!isMemberName(name)) throw invalidArgument("invalid name of a member");
    if (!isAddress(address)) throw invalidArgument("the address of a member is host:port");
    yield* actor.coordinator.members.add(name, address);
  });
}

/** Moves the member's replicas to other members, then removes it. */
export function removeMember(actor: Actor, name: string, isForced: boolean): Waiting {
  return perform(actor, act("member|remove", name), () => actor.coordinator.members.remove(name, isForced));
}

/** Makes a voter of the shard its leader. */
export function transferShard(actor: Actor, shard: number, name: string): Waiting {
  return perform(actor, act("member|transfer", String(shard)), () =>
    actor.coordinator.members.transferShard(shard, name),
  );
}

export function setReplicas(actor: Actor, count: number): Waiting {
  return perform(actor, act("member|replicas", String(count)), function* () {
    if (!isReplicationFactor(count)) throw invalidArgument("a shard has from 1 to 9 replicas");
    yield* actor.coordinator.members.setReplicas(count);
  });
}

/** Makes every member begin a sweep of its quorum buckets. */
export function repairMembers(actor: Actor): Waiting<RepairStart> {
  return perform(actor, act("member|repair"), () => actor.coordinator.members.repair());
}

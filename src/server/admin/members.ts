/** Administration of the members of the cluster. Main thread only. */
import { isAddress } from "../../core/address.ts";
import type { RepairStart } from "../../core/reports/quorum-report.ts";
import { isMemberName, isReplicationFactor } from "../../record/system/member-format.ts";
import { type Actor, type Done, operatorAct, perform, waiterFor } from "./actor.ts";
import { invalidArgument } from "../../core/errors.ts";

/** Reserves the name for a node that will join from this address. */
export function addMember(actor: Actor, name: string, address: string, done: Done): void {
  perform(actor, operatorAct("member|add", name), done, (done) => {
    if (!isMemberName(name)) done(invalidArgument("invalid name of a member"));
    else if (!isAddress(address)) done(invalidArgument("the address of a member is host:port"));
    else actor.coordinator.members.add(name, address, waiterFor(done), 0);
  });
}

/** Moves the member's replicas to other members, then removes it. */
export function removeMember(actor: Actor, name: string, isForced: boolean, done: Done): void {
  perform(actor, operatorAct("member|remove", name), done, (done) =>
    actor.coordinator.members.remove(name, isForced, waiterFor(done), 0),
  );
}

/** Makes a voter of the shard its leader. */
export function transferShard(actor: Actor, shard: number, name: string, done: Done): void {
  perform(actor, operatorAct("member|transfer", String(shard)), done, (done) =>
    actor.coordinator.members.transferShard(shard, name, waiterFor(done), 0),
  );
}

export function setReplicas(actor: Actor, count: number, done: Done): void {
  perform(actor, operatorAct("member|replicas", String(count)), done, (done) => {
    if (isReplicationFactor(count)) actor.coordinator.members.setReplicas(count, waiterFor(done), 0);
    else done(invalidArgument("a shard has from 1 to 9 replicas"));
  });
}

/** Makes every member begin a sweep of its quorum buckets. */
export function repairMembers(actor: Actor, done: Done<RepairStart>): void {
  perform(actor, operatorAct("member|repair"), done, (done) => actor.coordinator.members.repair(done));
}

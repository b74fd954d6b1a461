/**
 * The member that Sentinels name as the master: the entry `master` in the system bucket of shard 0, and the value of
 * the command `nameMaster`.
 *
 *   u64 epoch     u16 id of the member
 */
import { nodeField, record, u64 } from "../../core/bytes/message-fields.ts";
import { NO_NODE } from "../../core/ids.ts";

export const MASTER_KEY = "master";
export const MASTER = record({ epoch: u64, node: nodeField });

export interface MasterRecord {
  /** Grows with every change. */
  readonly epoch: number;
  readonly node: number;
}

export const NO_MASTER: MasterRecord = { epoch: 0, node: NO_NODE };

/** Two leaders may have chosen the same epoch, so the id of the member breaks a tie. */
export function isNewerMaster(one: MasterRecord, other: MasterRecord): boolean {
  return one.epoch === other.epoch ? one.node > other.node : one.epoch > other.epoch;
}

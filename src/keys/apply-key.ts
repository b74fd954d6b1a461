/** Applies commands on one key, to the shard's state or to that of a transaction in progress. Any thread. */
import { unreachable } from "../core/assert.ts";
import { CommandType } from "../record/command-format.ts";
import { errorResult, OK, type Result } from "../record/result.ts";
import { applyBitFields } from "./strings/apply-bit-fields.ts";
import { applyExpire, applyGetExpire, applyPersist } from "./strings/apply-expiry.ts";
import { applyIncrement } from "./strings/apply-increment.ts";
import { applyIncrementFloat } from "./strings/apply-increment-float.ts";
import { applySetBit, applySetRange } from "./strings/apply-parts.ts";
import { applyAppend, applyConditionalPut, applyDelete, applyGetDelete } from "./strings/apply-strings.ts";
import type { KeyContext } from "./key-context.ts";

const OUT_OF_PLACE = errorResult("INVALID_ARGUMENT", "a command of this type does not belong here");

/** The result of the command; null if there is no room, and then nothing was written. */
export function applyKeyCommand(context: KeyContext): Result | null {
  const { command } = context;
  switch (command.type) {
    case CommandType.put:
      return context.put(command.bytes, command.valueStart, command.valueEnd, command.expiryMs) ? OK : null;
    case CommandType.delete:
      return applyDelete(context);
    case CommandType.conditionalPut:
      return applyConditionalPut(context);
    case CommandType.increment:
      return applyIncrement(context);
    case CommandType.append:
      return applyAppend(context);
    case CommandType.setRange:
      return applySetRange(context);
    case CommandType.setBit:
      return applySetBit(context);
    case CommandType.bitField:
      return applyBitFields(context);
    case CommandType.incrementFloat:
      return applyIncrementFloat(context);
    case CommandType.expire:
      return applyExpire(context);
    case CommandType.persist:
      return applyPersist(context);
    case CommandType.getDelete:
      return applyGetDelete(context);
    case CommandType.getExpire:
      return applyGetExpire(context);
    case CommandType.commit:
    case CommandType.rollback:
    case CommandType.noteExpiry:
    case CommandType.lockPart:
    case CommandType.stagePart:
    case CommandType.decideCommit:
    case CommandType.finishPart:
    case CommandType.resolveCommit:
    case CommandType.forgetCommit:
    case CommandType.fence:
    case CommandType.createBucket:
    case CommandType.dropBucket:
    case CommandType.renewBucket:
    case CommandType.fenceDone:
    case CommandType.alterBucket:
    case CommandType.openSession:
    case CommandType.closeSession:
    case CommandType.foundCluster:
    case CommandType.admitMember:
    case CommandType.retireMember:
    case CommandType.forgetMember:
    case CommandType.changeAccess:
    case CommandType.removeAccess:
    case CommandType.foundAccess:
    case CommandType.setLimits:
    case CommandType.pinMoment:
    case CommandType.renewPins:
    case CommandType.setBucket:
    case CommandType.changeSettings:
    case CommandType.reportBackup:
    case CommandType.setReplication:
    case CommandType.transaction:
    case CommandType.rename:
    case CommandType.copy:
    case CommandType.combineBits:
      return OUT_OF_PLACE;
    default:
      return unreachable(command.type);
  }
}

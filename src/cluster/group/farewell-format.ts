/**
 * The body of a `farewell` frame. A replica asks whether it is still a member of its group with a `membershipAsk`
 * frame, which has no body. The leader answers only if it is not (group-members.ts).
 *
 *   u64 index of the committed configuration without this replica     u64 the leader's term
 */
import { indexField, record, termField, type ValueOf } from "../../core/bytes/message-fields.ts";

export const FAREWELL = record({ index: indexField, term: termField });
export type Farewell = ValueOf<typeof FAREWELL>;

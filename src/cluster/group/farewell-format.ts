/**
 * The answer to a replica that asks, by a `membershipAsk` frame without a body, whether it is still a member of the group. The
 * leader answers with a `farewell` if it is not, otherwise it does not answer (group-members.ts).
 *
 *   u64 index of the committed configuration without this replica     u64 the leader's term
 */
import { indexField, record, termField, type ValueOf } from "../../core/bytes/message-fields.ts";

export const FAREWELL = record({ index: indexField, term: termField });
export type Farewell = ValueOf<typeof FAREWELL>;

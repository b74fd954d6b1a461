/**
 * The bodies of the frames `signAsk` and `signGiven`. A question names what to sign but never contains the text: the
 * receiver builds that from its own data. `id` pairs an answer with its question. Any thread.
 */
import {
  blob,
  list,
  nodeField,
  record,
  u32,
  u64,
  type ValueOf,
  variants,
  words,
} from "../../../core/bytes/message-fields.ts";
import { stampField } from "../../../core/stamp.ts";
import { FrameType } from "../../../wire/peer-frame-format.ts";
import type { PeerCall } from "../../../cluster/peers/peer-calls.ts";

/** The replica answers once it has applied the entry `index`. */
const HEAD = { bucket: words, bucketId: u32, index: u64 };

const ASK = variants(
  "kind",
  {},
  {
    /** The answer is the receiver's verifier key in UTF-8, instead of a signature. */
    key: [1, {}],
    keyList: [2, { number: u32, threshold: u32, members: list(nodeField, 2) }],
    ledger: [3, { ...HEAD, size: u64 }],
    state: [4, { ...HEAD, stamp: stampField }],
    /** The head at `stamp`, with `timeMs` as its time. */
    datedState: [5, { ...HEAD, stamp: stampField, timeMs: u64 }],
  },
);

const QUESTION = record({ id: u64, ask: ASK });
/** `refusal` is empty unless `given` is. */
const ANSWER = record({ id: u64, given: blob, refusal: words });

export type SignAsk = ValueOf<typeof ASK>;

export const SIGN_CALL: PeerCall<ValueOf<typeof QUESTION>, ValueOf<typeof ANSWER>> = {
  frames: [FrameType.signAsk, FrameType.signGiven],
  question: QUESTION,
  answer: ANSWER,
  pairs: (question, answer) => question.id === answer.id,
};

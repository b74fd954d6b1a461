/**
 * The bodies of the frames `momentAsk` and `momentGiven` (barrier.ts). `askId` pairs an answer with its question. Any
 * thread.
 */
import { type Field, list, record, u32, type ValueOf, variants } from "../../core/bytes/message-fields.ts";
import { PIN_MOMENT } from "../../record/system/pin-format.ts";
import { decodeResult, encodeResult } from "../../record/result-format.ts";
import type { Result } from "../../record/result.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import type { PeerCall } from "../peers/peer-calls.ts";

const result: Field<Result> = { write: encodeResult, read: (from) => decodeResult(from) };

const MOMENT_ASK = variants(
  "kind",
  { askId: u32 },
  {
    /** Answered by `written` with the newest stamp of the shards. With `pauseMs` 0 no operation is delayed. */
    pause: [1, { shards: list(u32, 4), pauseMs: u32 }],
    /** Ends the pause of the question `paused`. Answered like the command pinMoment. */
    pin: [2, { paused: u32, moment: PIN_MOMENT }],
    /** Ends the pause. Not answered. */
    resume: [3, {}],
  },
);
const MOMENT_GIVEN = record({ askId: u32, result });

export type MomentAsk = ValueOf<typeof MOMENT_ASK>;

export const MOMENT_CALL: PeerCall<MomentAsk, ValueOf<typeof MOMENT_GIVEN>> = {
  frames: [FrameType.momentAsk, FrameType.momentGiven],
  question: MOMENT_ASK,
  answer: MOMENT_GIVEN,
  pairs: (ask, given) => given.askId === ask.askId,
};

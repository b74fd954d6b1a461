/** A reply that is sent while it is read. */
import { EnvelopeError } from "../../core/errors.ts";
import { errorJson } from "./http-error.ts";
import { HttpReply, jsonText } from "./http-reply.ts";

/**
 * Waits for the first piece, so that a refusal gets its status. After that the status has left, and an error becomes the last
 * piece, made of its JSON by `lastPiece`.
 */
export async function streamedReply(
  type: string,
  pieces: AsyncGenerator<string>,
  lastPiece: (json: string) => string,
): Promise<HttpReply> {
  const first = await pieces.next();
  async function* body(): AsyncGenerator<string> {
    try {
      if (first.done !== true) yield first.value;
      yield* pieces;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      yield lastPiece(jsonText(errorJson(cause)));
    }
  }
  // The second header keeps nginx from collecting the stream.
  return new HttpReply(200, { "content-type": type, "x-accel-buffering": "no" }, body());
}

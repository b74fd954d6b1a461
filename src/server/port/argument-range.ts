/**
 * A byte range that is set to one argument after another, so that a command needs no object for each. It is valid until
 * the next change: the coordinator copies what it keeps before its call returns.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { ByteRange } from "../../record/command-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";

export class ArgumentRange implements ByteRange {
  bytes: Uint8Array = EMPTY_BYTES;
  start = 0;
  end = 0;

  point(request: RequestArguments, index: number): this {
    this.bytes = request.bytes;
    this.start = request.starts[index]!;
    this.end = request.ends[index]!;
    return this;
  }
}

/** Errors as gRPC statuses. A status stands for several of our codes, so the exact code goes with it. */
import { Code, ConnectError, proto } from "../../../lib/vendor/connect.js";
import { type EnvelopeError, ERRORS } from "../../core/errors.ts";
import { visibleLines } from "../../core/text/visible-text.ts";

/** Clients refuse trailers beyond 8 KiB, and a message may quote the request. */
const MESSAGE_LENGTH_MAX = 400;

export function grpcError({ code, message: whole, retry }: EnvelopeError): ConnectError {
  const message = visibleLines(whole).slice(0, MESSAGE_LENGTH_MAX).toWellFormed();
  const detail = { desc: proto.ErrorSchema, value: { code, message, retry } };
  return new ConnectError(message, Code[ERRORS[code].grpc], { "envelope-code": code, "envelope-retry": retry }, [
    detail,
  ]);
}

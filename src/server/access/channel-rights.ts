/**
 * The right to subscribe. Each message is checked again when it is delivered (messages/channels.ts). Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { byteString, text } from "../../core/bytes/bytes.ts";
import { globPrefix } from "../../core/text/glob.ts";
import { Right } from "../../record/system/access-format.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { Principal } from "./principal.ts";

/** The server's own channels and those of Sentinels. A login is enough for them. */
const OWN_CHANNEL = /^(?:__key|__redis__|[+-])/;
const OWN_CHANNEL_BYTES = 9;
/** A channel of keyspace notifications, up to its key or event. */
const KEYSPACE_CHANNEL = /^(__key(?:space|event)@)(.+?)__:/s;

export function maySubscribe(
  principal: Principal,
  bucket: string,
  request: RequestArguments,
  arePatterns: boolean,
): boolean {
  for (let i = 1; i < request.count; i++) {
    const name = arePatterns ? globPrefix(request.view(i)) : request.view(i);
    const isOwn = OWN_CHANNEL.test(text(name.subarray(0, OWN_CHANNEL_BYTES)));
    if (!isOwn && !principal.may(Right.read, bucket, rangeOf(name))) return false;
  }
  return principal.isLoggedIn;
}

/** False if the channel's name holds a bucket or a key that the user may not read. */
export function mayKnowOf(principal: Principal, channel: Uint8Array, numbers: Pick<Coordinator, "buckets">): boolean {
  const [head, kind = "", label = ""] = KEYSPACE_CHANNEL.exec(byteString(channel)) ?? [];
  if (head === undefined) return true;
  const name = text(channel.subarray(kind.length, kind.length + label.length));
  const bucket = numbers.buckets.ref(name).selects ?? name;
  if (kind === "__keyevent@") return principal.sees(bucket);
  return principal.may(Right.read, bucket, rangeOf(channel.subarray(head.length)));
}

/**
 * If-Match and If-None-Match (RFC 9110, section 13). The entity tag of a key is its version in quotes, that of a bucket
 * its id.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { Condition } from "../../wire/binary-messages.ts";
import { badRequest, HttpError } from "./http-reply.ts";
import { VERSION } from "./json-operations.ts";
import type { Outcome } from "./calls/key-calls.ts";
import type { Route } from "./route.ts";
import { EnvelopeError } from "../../core/errors.ts";

export const PRECONDITION_HEADERS = {
  "If-Match": "Only if the key has this ETag; `*`: if it exists.",
  "If-None-Match": "Only if the key does not have this ETag; `*`: if it does not exist.",
};

/** The versions that a header names; null without the header. */
type Tags = readonly bigint[] | "any" | null;

export class Preconditions {
  readonly #wanted: Tags;
  readonly #unwanted: Tags;

  constructor(headers: IncomingHttpHeaders) {
    this.#wanted = tagsIn(headers["if-match"], false);
    this.#unwanted = tagsIn(headers["if-none-match"], true);
  }

  /** Whether they hold for everything that exists. */
  get areTrivial(): boolean {
    return (this.#wanted ?? "any") === "any" && this.#unwanted === null;
  }

  /** Whether the client has this version already. Throws 412 if it wants another. */
  isUnwanted(present: Outcome): boolean {
    if (this.#wanted !== null && !includes(this.#wanted, present)) throw preconditionFailed();
    return this.#unwanted !== null && includes(this.#unwanted, present);
  }

  /** The condition of a write. Lists of tags are judged by a read, and the write is then bound to what was read. */
  async condition(read: () => Promise<Outcome>): Promise<Condition> {
    const [wanted, unwanted] = [this.#wanted, this.#unwanted];
    if (wanted === null && unwanted === "any") return { kind: "absent" };
    if (unwanted === null) {
      if (wanted === null) return { kind: "always" };
      if (wanted === "any") return { kind: "present" };
      if (wanted.length === 1) return { kind: "version", version: wanted[0]! };
    }
    const present = await read();
    if (this.isUnwanted(present)) throw preconditionFailed();
    return present.version === undefined ? { kind: "absent" } : { kind: "version", version: present.version };
  }
}

/** Throws 412 if a change names entity tags although its target has none, so that no condition is ignored. */
export function refuseUnknownTags({ method, requestHeaders = {} }: Route, headers: IncomingHttpHeaders): void {
  if (method === "GET" || "If-Match" in requestHeaders || (headers["if-match"] ?? "*") === "*") return;
  throw new HttpError(412, "CONFLICT", "this target has no ETag, so If-Match does not hold; nothing was done");
}

export function preconditionFailed(): HttpError {
  return new HttpError(412, "CONFLICT", "the condition does not hold; nothing was done");
}

/** For `catch`: a conflict of a conditional change means that its precondition has failed. */
export function rethrowAsPrecondition(cause: unknown): never {
  throw cause instanceof EnvelopeError && cause.code === "CONFLICT" ? preconditionFailed() : cause;
}

function includes(tags: NonNullable<Tags>, { found, version }: Outcome): boolean {
  return found === true && (tags === "any" || (version !== undefined && tags.includes(version)));
}

/** A version without quotes is accepted too. A tag that is no version matches nothing. */
function tagsIn(header: string | undefined, takesWeak: boolean): Tags {
  if (header === undefined) return null;
  if (header === "*") return "any";
  return header.split(",").flatMap((tag) => {
    const [, weak, quoted, digits = quoted] = /^(?:(W\/)?"([^"]*)"|(\d+))$/.exec(tag.trim()) ?? [];
    if (digits === undefined) throw badRequest('If-Match and If-None-Match take * or entity tags such as "123"');
    return (weak === undefined || takesWeak) && VERSION.safeParse(digits).success ? [BigInt(digits)] : [];
  });
}

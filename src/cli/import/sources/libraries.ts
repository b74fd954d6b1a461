/**
 * Copies the libraries of functions of a Redis source. They belong to the whole target, so none is ever replaced. A
 * library that is left out causes a warning, and does not fail the import. Texts have one character for each byte.
 */
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { KeyLink } from "../../load/key-link.ts";
import type { ErrorReply, Reply } from "../../resp/reply.ts";
import type { Argument } from "../../resp/request.ts";

export const LIST_LIBRARIES = ["FUNCTION", "LIST", "WITHCODE"];

/** The texts in a reply to LIST_LIBRARIES. */
export function librariesOf(reply: Reply): string[] {
  return itemsOf(reply).flatMap((library) => {
    const fields = itemsOf(library).map((field) => (field.kind === "bytes" ? byteString(field.bytes) : ""));
    return fields.filter((_, i) => i % 2 === 1 && fields[i - 1] === "library_code");
  });
}

export function shownLibrary(source: string): string {
  return `the library of functions ${/^#!.*?name=["']?(\w{1,100})/i.exec(source)?.[1] ?? "without a name"}`;
}

/** Stores the libraries that the target lacks. Returns a warning for each that it has refused. */
export async function copyLibraries(link: KeyLink, sources: readonly string[]): Promise<string[]> {
  const refusals = new Map<string, string>();
  for (const source of await missingLibraries(link, sources)) {
    const reply = await ask(link, ["FUNCTION", "LOAD", bytesOfString(source)]);
    if (reply.kind === "error") refusals.set(source, reasonOf(reply));
  }
  // A command that was repeated after a lost answer, or another import, may have stored the same text.
  const leftOut = await missingLibraries(link, [...refusals.keys()]);
  return leftOut.map((source) => `${shownLibrary(source)} is not imported: ${refusals.get(source)}`);
}

/** Those that the target does not have with the same text. */
export async function missingLibraries(link: KeyLink, sources: readonly string[]): Promise<string[]> {
  const stored = new Set(sources.length === 0 ? [] : librariesOf(await ask(link, LIST_LIBRARIES)));
  return sources.filter((source) => !stored.has(source));
}

function reasonOf({ code, message }: ErrorReply): string {
  if (code === "NOPERM") return "it needs the right cluster";
  // A server without functions would repeat the code, which may hold secrets.
  return message.replace(/, with args .*/s, "").replace(/^Library .* already exists$/, "$& with another text");
}

/** The link throws the lack of a right, which is only a refusal here. */
async function ask(link: KeyLink, command: Argument[]): Promise<Reply> {
  try {
    return (await link.read([command]))[0]!;
  } catch (cause) {
    if (!(cause instanceof EnvelopeError && cause.message.includes("NOPERM"))) throw cause;
    return { kind: "error", code: "NOPERM", message: cause.message };
  }
}

function itemsOf(reply: Reply): readonly Reply[] {
  return "items" in reply ? reply.items : [];
}

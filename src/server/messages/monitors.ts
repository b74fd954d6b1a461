/**
 * The clients that have sent MONITOR, and the lines that they get for the Redis commands of this node. A reader that
 * falls behind is closed, like a subscriber. So is one that loses the right. Main thread only.
 */
import { byteString, bytesOfString, utf8 } from "../../core/bytes/bytes.ts";
import { Right } from "../../record/system/access-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { Receiver } from "./push.ts";

const ARGUMENTS_MAX = 64;
const ARGUMENT_BYTES_MAX = 256;
const ESCAPES: Readonly<Record<string, string>> = {
  "\n": "n",
  "\r": "r",
  "\t": "t",
  "\x07": "a",
  "\b": "b",
  '"': '"',
  "\\": "\\",
};

type Monitor = Pick<Receiver, "id" | "login" | "push">;

export interface MonitoredCommand {
  readonly clientId: number;
  readonly address: string;
  readonly bucket: string;
  /** The number of the bucket, or else its name. */
  readonly label: string;
  readonly wallMs: number;
  readonly request: RequestArguments;
  /** The leading words that may be shown. The others may hold secrets. */
  readonly shownCount: number;
}

export class Monitors {
  readonly clients = new Set<Monitor>();

  show(command: MonitoredCommand): void {
    let line: Uint8Array | undefined;
    const message = { bytes: () => (line ??= lineOf(command)) };
    for (const monitor of this.clients)
      if (monitor.id !== command.clientId && monitor.login.principal.may(Right.read, command.bucket, null))
        monitor.push(message);
  }

  /** The rights of a client have changed. Returns true if it was a monitor and may no longer be one. */
  dropIfForbidden(client: Monitor): boolean {
    return !client.login.principal.mayEverywhere(Right.cluster) && this.clients.delete(client);
  }
}

function lineOf({ address, label, wallMs, request, shownCount }: MonitoredCommand): Uint8Array {
  const words = Array.from({ length: Math.min(shownCount, ARGUMENTS_MAX) }, (_, i) => quoted(request.view(i)));
  if (shownCount < request.count) words.push('"(redacted)"');
  else if (shownCount > ARGUMENTS_MAX) words.push(`"... (${shownCount - ARGUMENTS_MAX} more arguments)"`);
  // A blank, a bracket or a quotation mark would end the field.
  const database = byteString(utf8(label)).replace(/[^!#-Z^-~]/g, hexEscape);
  return bytesOfString(`+${(wallMs / 1000).toFixed(3)}000 [${database} ${address}] ${words.join(" ")}\r\n`);
}

/** As Redis quotes an argument, so the line has only printable characters. */
function quoted(argument: Uint8Array): string {
  const kept = byteString(argument.subarray(0, ARGUMENT_BYTES_MAX));
  const escaped = kept.replace(/[^ !#-[\]-~]/g, (one) => (one in ESCAPES ? `\\${ESCAPES[one]}` : hexEscape(one)));
  return `"${escaped}${kept.length < argument.length ? `... (${argument.length - kept.length} more bytes)` : ""}"`;
}

function hexEscape(byte: string): string {
  return `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/** Shows the output of node processes, line by line, in the output of the cluster command. */
import { LOG_WARN, parseLogLine, readableEntry } from "../../core/text/log-line.ts";

/** The lines of a byte stream. */
export async function* streamLines(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
  if (rest !== "") yield rest;
}

/** The readable form of a log line; null if it is below a warning and `verbose` is false. Other lines are always shown. */
export function formatChildLine(node: string, line: string, verbose: boolean): string | null {
  if (line.trim() === "") return null;
  const entry = parseLogLine(line);
  if (entry === null) return `${node} | ${line}`;
  return entry.level < LOG_WARN && !verbose ? null : `${node} | ${readableEntry(entry)}`;
}

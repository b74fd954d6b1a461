#!/usr/bin/env bun
/**
 * The program: runs the command line and ends with its exit code.
 *
 * An uncaught error ends the process with exit code 1, so that no node continues after a failed assertion. For this
 * reason nothing is awaited at the top level: during a top-level await, Bun prints an uncaught exception and continues
 * (oven-sh/bun#9843). It also continues after an unhandled rejection, unless that is thrown again.
 */
import { runProgram } from "./cli/program.ts";

process.on("unhandledRejection", (reason) => {
  throw reason;
});

// A lost log line does not end the process. A command whose results cannot be written has failed.
process.stderr.on("error", () => undefined);
let outputFailure: string | null = null;
process.stdout.on("error", (cause: NodeJS.ErrnoException) => {
  outputFailure ??= cause.code ?? cause.message;
});

void runProgram(process.argv.slice(2)).then((exitCode) => {
  const isCutShort = outputFailure !== null && outputFailure !== "EPIPE";
  if (isCutShort) process.stderr.write(`envelopedb: standard output cannot be written: ${outputFailure}\n`);
  // Sockets and standard input may still be open, so exit as soon as the output is written.
  process.stdout.write("", () => process.exit(isCutShort ? Math.max(1, exitCode) : exitCode));
});

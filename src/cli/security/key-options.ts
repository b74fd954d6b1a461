/** The options by which a tool gets the master key of a data directory. They are named like the node's settings. */
import { type Command, Option } from "commander";
import { homePath } from "../surroundings.ts";

export function addKeyOptions(command: Command): Command {
  const file = new Option("--encryption-key-file <file>", "file with the master key of an encrypted data directory");
  const run = new Option("--encryption-key-command <command>", "shell command that prints that key");
  return command
    .addOption(file.env("ENVELOPEDB_ENCRYPTION_KEY_FILE").argParser((path) => homePath(path)))
    .addOption(run.env("ENVELOPEDB_ENCRYPTION_KEY_COMMAND"));
}

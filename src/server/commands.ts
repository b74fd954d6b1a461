/** The list of all commands. */
import { type CommandEntry, CommandTable, type KeyCommand } from "./command-table.ts";
import { ACL_COMMANDS } from "./commands/acl.ts";
import { BACKUP_COMMANDS } from "./commands/backup.ts";
import { BIT_FIELD_COMMANDS } from "./commands/bit-fields.ts";
import { BIT_COMMANDS } from "./commands/bits.ts";
import { BIT_OPERATION_COMMANDS } from "./commands/bit-operations.ts";
import { BUCKET_COMMANDS } from "./commands/buckets.ts";
import { CLIENT_COMMANDS } from "./commands/client.ts";
import { COMMAND_COMMANDS } from "./commands/command.ts";
import { CONFIG_COMMANDS } from "./commands/config.ts";
import { CONNECTION_COMMANDS } from "./commands/connection.ts";
import { COUNTER_COMMANDS } from "./commands/counters.ts";
import { DEBUG_COMMANDS } from "./commands/debug.ts";
import { EXPIRY_COMMANDS } from "./commands/expiry.ts";
import { INFO_COMMANDS } from "./commands/info.ts";
import { INTERACTIVE_COMMANDS } from "./commands/interactive.ts";
import { JSON_COMMANDS } from "./commands/json.ts";
import { KEY_COMMANDS } from "./commands/keys.ts";
import { LCS_COMMANDS } from "./commands/lcs.ts";
import { PART_COMMANDS } from "./commands/parts.ts";
import { LOGIN_COMMANDS } from "./commands/login.ts";
import { PUBSUB_COMMANDS } from "./commands/pubsub.ts";
import { readCommands } from "./commands/read.ts";
import { RENAMING_COMMANDS } from "./commands/renaming.ts";
import { REPORT_COMMANDS } from "./commands/reports.ts";
import { MEMBER_COMMANDS } from "./commands/members.ts";
import { OBJECT_COMMANDS } from "./commands/objects.ts";
import { SCAN_COMMANDS } from "./commands/scan.ts";
import { SCRIPTING_COMMANDS } from "./commands/scripting.ts";
import { SENTINEL_COMMANDS } from "./commands/sentinel.ts";
import { SERVER_COMMANDS } from "./commands/server.ts";
import { SNAPSHOT_COMMANDS } from "./commands/snapshots.ts";
import { STRING_COMMANDS } from "./commands/strings.ts";
import { SWAP_COMMANDS } from "./commands/swap.ts";
import { TRANSACTION_COMMANDS } from "./commands/transactions.ts";
import { TOKEN_COMMANDS } from "./commands/tokens.ts";
import { USER_COMMANDS } from "./commands/users.ts";

/** Commands that need only keys and a place for the reply. They run for any client, and in a shard's worker. */
export const COMMANDS_ON_KEYS: readonly KeyCommand[] = [
  ...STRING_COMMANDS,
  ...PART_COMMANDS,
  ...BIT_COMMANDS,
  ...BIT_FIELD_COMMANDS,
  ...BIT_OPERATION_COMMANDS,
  ...LCS_COMMANDS,
  ...COUNTER_COMMANDS,
  ...KEY_COMMANDS,
  ...RENAMING_COMMANDS,
  ...EXPIRY_COMMANDS,
  ...JSON_COMMANDS,
];

const ALL: readonly CommandEntry[] = [
  ...COMMANDS_ON_KEYS,
  ...TRANSACTION_COMMANDS,
  ...INTERACTIVE_COMMANDS,
  ...SCAN_COMMANDS,
  ...BUCKET_COMMANDS,
  ...SWAP_COMMANDS,
  ...CONNECTION_COMMANDS,
  ...LOGIN_COMMANDS,
  ...readCommands(COMMANDS_ON_KEYS),
  ...SNAPSHOT_COMMANDS,
  ...CLIENT_COMMANDS,
  ...PUBSUB_COMMANDS,
  ...COMMAND_COMMANDS,
  ...CONFIG_COMMANDS,
  ...OBJECT_COMMANDS,
  ...SCRIPTING_COMMANDS,
  ...SENTINEL_COMMANDS,
  ...SERVER_COMMANDS,
  ...DEBUG_COMMANDS,
  ...INFO_COMMANDS,
  ...REPORT_COMMANDS,
  ...MEMBER_COMMANDS,
  ...BACKUP_COMMANDS,
  ...USER_COMMANDS,
  ...TOKEN_COMMANDS,
  ...ACL_COMMANDS,
];

export function commandTable(): CommandTable {
  return new CommandTable(ALL);
}

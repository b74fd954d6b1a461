/** The list of the commands of the core. */
import { COLLECTION_COMMANDS } from "../keys/collections/commands.ts";
import { ENCODING_COMMAND } from "../keys/collections/encoding.ts";
import { collectionCommands } from "./command-api/collection-command.ts";
import { type CommandEntry, CommandTable, type KeyCommand, type Subcommand } from "./command-api/command-table.ts";
import { ACL_COMMANDS } from "./commands/admin/acl.ts";
import { BACKUP_COMMANDS } from "./commands/admin/backup.ts";
import { BIT_COMMANDS } from "./commands/strings/bits.ts";
import { bucketCommands } from "./commands/admin/buckets.ts";
import { CLIENT_COMMANDS } from "./commands/connection/client.ts";
import { CLUSTER_COMMANDS } from "./commands/connection/cluster.ts";
import { COMMAND_COMMANDS } from "./commands/connection/command.ts";
import { CONFIG_COMMANDS } from "./commands/admin/config.ts";
import { CONNECTION_COMMANDS } from "./commands/connection/connection.ts";
import { DEBUG_COMMANDS } from "./commands/admin/debug.ts";
import { EXPIRY_COMMANDS } from "./commands/keys/expiry.ts";
import { INFO_COMMANDS } from "./commands/admin/info.ts";
import { INTERACTIVE_COMMANDS } from "./commands/keys/interactive.ts";
import { KEY_COMMANDS } from "./commands/keys/keys.ts";
import { LCS_COMMANDS } from "./commands/strings/lcs.ts";
import { LOGIN_COMMANDS } from "./commands/connection/login.ts";
import { PUBSUB_COMMANDS } from "./commands/connection/pubsub.ts";
import { readCommands } from "./commands/keys/read.ts";
import { RENAMING_COMMANDS } from "./commands/keys/renaming.ts";
import { REPORT_COMMANDS } from "./commands/admin/reports.ts";
import { GROWTH_COMMANDS } from "./commands/admin/growth.ts";
import { MEMBER_COMMANDS } from "./commands/admin/members.ts";
import { OBJECT_COMMANDS } from "./commands/keys/objects.ts";
import { SCAN_COMMANDS } from "./commands/keys/scan.ts";
import { SENTINEL_COMMANDS } from "./commands/connection/sentinel.ts";
import { SERVER_COMMANDS } from "./commands/admin/server.ts";
import { SNAPSHOT_COMMANDS } from "./commands/keys/snapshots.ts";
import { JSON_COMMANDS } from "./commands/strings/json.ts";
import { COUNTER_COMMANDS, STRING_COMMANDS } from "./commands/strings/strings.ts";
import { withSorting } from "./commands/keys/sort.ts";
import { SWAP_COMMANDS } from "./commands/keys/swap.ts";
import { TRANSACTION_COMMANDS } from "./commands/keys/transactions.ts";
import { TOKEN_COMMANDS } from "./commands/admin/tokens.ts";
import { USER_COMMANDS } from "./commands/admin/users.ts";

/** Commands that need only keys and a place for the reply. They run for any client, and in a shard's worker. */
export const COMMANDS_ON_KEYS: readonly KeyCommand[] = [
  ...STRING_COMMANDS,
  ...BIT_COMMANDS,
  ...LCS_COMMANDS,
  ...COUNTER_COMMANDS,
  ...KEY_COMMANDS,
  ...RENAMING_COMMANDS,
  ...EXPIRY_COMMANDS,
  ...JSON_COMMANDS,
  ...collectionCommands(COLLECTION_COMMANDS.filter((row) => row !== ENCODING_COMMAND)),
];

export interface RespModules {
  readonly commands: readonly CommandEntry[];
  /** Further subcommands of BUCKET. */
  readonly ofBucket: readonly Subcommand[];
}

export function commandTable(modules: RespModules): CommandTable {
  return new CommandTable([
    ...withSorting(COMMANDS_ON_KEYS),
    ...TRANSACTION_COMMANDS,
    ...INTERACTIVE_COMMANDS,
    ...SCAN_COMMANDS,
    ...bucketCommands(modules.ofBucket),
    ...SWAP_COMMANDS,
    ...CONNECTION_COMMANDS,
    ...LOGIN_COMMANDS,
    ...readCommands(COMMANDS_ON_KEYS),
    ...SNAPSHOT_COMMANDS,
    ...modules.commands,
    ...CLIENT_COMMANDS,
    ...PUBSUB_COMMANDS,
    ...COMMAND_COMMANDS,
    ...CONFIG_COMMANDS,
    ...OBJECT_COMMANDS,
    ...SENTINEL_COMMANDS,
    ...SERVER_COMMANDS,
    ...CLUSTER_COMMANDS,
    ...DEBUG_COMMANDS,
    ...INFO_COMMANDS,
    ...REPORT_COMMANDS,
    ...MEMBER_COMMANDS,
    ...GROWTH_COMMANDS,
    ...BACKUP_COMMANDS,
    ...USER_COMMANDS,
    ...TOKEN_COMMANDS,
    ...ACL_COMMANDS,
  ]);
}

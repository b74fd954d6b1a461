/** The modules of the client port. */
import { SEARCH_COMMANDS } from "../modules/query/ports/resp.ts";
import type { PortModules } from "../server/client-port.ts";
import { REQUEST_HANDLERS } from "./modules.ts";
import { SCRIPTING_COMMANDS } from "../modules/scripts/ports/resp.ts";
import { Scripts } from "../modules/scripts/ports/scripts.ts";
import { INTEGRITY_COMMANDS } from "../modules/integrity/ports/resp.ts";
import { SCHEMA_SUBCOMMAND } from "../modules/schemas/ports/resp.ts";

export const PORT_MODULES: PortModules = {
  commands: [...INTEGRITY_COMMANDS, ...SEARCH_COMMANDS, ...SCRIPTING_COMMANDS],
  ofBucket: [SCHEMA_SUBCOMMAND],
  handlers: REQUEST_HANDLERS,
  scripting: (port) => new Scripts(port),
};

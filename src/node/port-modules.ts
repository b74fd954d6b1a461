/** The modules of the client port. */
import { SEARCH_COMMANDS } from "../modules/search/ports/resp.ts";
import type { PortModules } from "../server/client-port.ts";
import { REQUEST_HANDLERS } from "./modules.ts";

export const PORT_MODULES: PortModules = {
  commands: [...SEARCH_COMMANDS],
  handlers: REQUEST_HANDLERS,
};

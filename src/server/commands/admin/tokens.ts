/**
 * TOKEN: temporary credentials of a user.
 *
 *   TOKEN ISSUE <user> <seconds> [GRANT <bucket> <prefix>* <rights>]…   a map: its id, the token, its end
 *   TOKEN REVOKE <token|id>                                             invalid from now on, on all nodes
 *   TOKEN REVOKE USER <user>                                            the same for all present tokens of the user
 *   TOKEN ROTATE [NOW]                                                  signs with a new key; NOW ends the older keys
 *   TOKEN LIST                                                          a map: ids of keys and of revoked tokens
 *
 * The revocation of an id without its token is kept for the longest lifetime of tokens.
 */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { ISSUE_AUDIT, REVOKE_AUDIT } from "../../access/act-details.ts";
import { AUDITED, CLUSTER, LOGIN } from "../../command-api/command-rights.ts";
import { parseGrants } from "../../access/user-options.ts";
import type { ConnectedClient } from "../../command-api/command-client.ts";
import { type CommandEntry, containerCommand, subcommand } from "../../command-api/command-table.ts";
import { SYNTAX, wrongArity } from "../../command-api/texts.ts";
import { issueToken, listTokens, revokeToken, revokeUserTokens, rotateTokenKey } from "../../admin/tokens.ts";
import { administer } from "../../admin/login-actor.ts";

// biome-ignore format: a table
export const TOKEN_COMMANDS: readonly CommandEntry[] = [
  containerCommand("token", "Manages temporary credentials of users",
    { rights: CLUSTER, flags: "admin", exclusive: true, help: { rights: LOGIN } }, [
    subcommand("issue <user> <seconds> [GRANT <bucket> <prefix>* <rights> ...]", -4, "Make a token.", issue,
      { audit: ISSUE_AUDIT }),
    subcommand("revoke <token or id> | USER <user>", -3, "End a token, or all that a user has.", revokeAny,
      { audit: REVOKE_AUDIT, loss: { of: ["user", 3], effect: "All its tokens end.", when: ({ count }) => count > 3 } }),
    subcommand("rotate [NOW]", -2, "Sign with a new key; NOW: tokens of older keys become invalid.", rotate,
      { audit: AUDITED, loss: { effect: "All tokens end.", when: ({ count }) => count > 2 } }),
    subcommand("list", 2, "The ids of the keys, and what is revoked.", list),
  ]),
];

function issue(client: ConnectedClient, request: RequestArguments): void {
  const seconds = Number(request.integer(3) ?? 0);
  administer(client, issueToken, [request.text(2), seconds, parseGrants(request, 4)], (issued) => ({ ...issued }));
}

function revokeAny(client: ConnectedClient, request: RequestArguments): void {
  if (request.count === 3) administer(client, revokeToken, [request.text(2)]);
  else if (request.count > 4 || request.word(2) !== "user") client.replyError(wrongArity("token|revoke"));
  else administer(client, revokeUserTokens, [request.text(3)]);
}

function rotate(client: ConnectedClient, request: RequestArguments): void {
  const isNow = request.count === 3 && request.word(2) === "now";
  if (request.count > 2 && !isNow) client.replyError(SYNTAX);
  else administer(client, rotateTokenKey, [isNow]);
}

function list(client: ConnectedClient): void {
  administer(client, listTokens, [], ({ keys, revoked }) => ({
    keys: keys.map(({ id, signs }) => `${id} ${signs ? "signs" : "checks"}`),
    revoked,
  }));
}

/** `reset-password`: takes a user and its new password from the variables of a login, for a stopped node. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import { holdProcess } from "../../env/disk/hold-process.ts";
import { pinoLog } from "../../env/pino-log.ts";
import { realEnvironment } from "../../env/real-environment.ts";
import { type KeySettings, keyAdvice } from "../../node/directory-keys.ts";
import { requestReset } from "../../node/reset-request.ts";
import { loginFromEnvironment } from "../login.ts";
import { settingsOf } from "../node-settings.ts";
import { requireOwnDirectory } from "./encryption.ts";

export async function runResetPassword(directory: string, keys: KeySettings): Promise<void> {
  const login = loginFromEnvironment({ ...process.env, ENVELOPEDB_TOKEN: undefined });
  if (login === null) throw invalidArgument("set ENVELOPEDB_USER, and ENVELOPEDB_PASSWORD to the new password");
  requireOwnDirectory(directory, "reset-password");
  const settings = settingsOf({ flags: { ...keys, data: directory }, configFile: null });
  const environment = realEnvironment(pinoLog("error", {}));
  // Timers of the environment do not keep a process alive.
  const release = holdProcess();
  try {
    await requestReset(settings, login.user, utf8(login.password), environment);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    if (cause.code === "DIRECTORY_IN_USE")
      throw new EnvelopeError(cause.code, `${directory} is in use; stop the node first`);
    throw new EnvelopeError(cause.code, cause.message + keyAdvice(cause, environment.disk, directory, keys));
  } finally {
    release();
  }
  const next = `Start the node. It gives ${login.user} the new password once it reaches a majority.`;
  process.stdout.write(`${next}\nIf it logs "the password reset is ignored", it was behind: repeat these steps.\n`);
}

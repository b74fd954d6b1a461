/**
 * Opens a data directory for a tool, as an embedded database. The tool speaks its usual protocols to it through
 * connections in memory, so nothing listens on a port.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import type { Socket } from "node:net";
import { resolve } from "node:path";
import { Duplex } from "node:stream";
import { OWN_SERVERS, parseTarget, type Target } from "../client/target.ts";
import { EnvelopeError } from "../core/errors.ts";
import { visibleText } from "../core/text/visible-text.ts";
import type { EmbeddedDatabase } from "../embedded/database.ts";
import { open, serveInProcess } from "../embedded/open.ts";
import { holdProcess } from "../env/disk/hold-process.ts";
import { LOST_AND_FOUND } from "../env/disk/private-files.ts";
import { RealDisk } from "../env/disk/real-disk.ts";
import type { Connection, Network } from "../env/network.ts";
import { hasIdentity, keyAdvice, type KeySettings, masterKeyOf } from "../node/directory-keys.ts";
import { loginFromEnvironment } from "./login.ts";
import { homePath } from "./surroundings.ts";

/** The name of the server in memory. A node serves clients without a login only on a loopback address. */
const ADDRESS = "localhost:1";

export async function withOpenDirectory<Result>(
  directory: string,
  keys: KeySettings,
  mayCreate: boolean,
  run: (target: Target) => Promise<Result>,
): Promise<Result> {
  await using database = await openDirectory(directory, keys, mayCreate);
  const { network, hasUsers } = await serveInProcess(database, ADDRESS);
  // The login that has taken a backup is usually still set when the backup is restored into a new directory.
  const login = hasUsers ? loginFromEnvironment(process.env) : null;
  // Connections in memory do not keep the process alive while a command waits.
  const release = holdProcess();
  OWN_SERVERS.set(ADDRESS, () => new MemorySocket(network) as Duplex as Socket);
  try {
    return await run({ ...parseTarget(ADDRESS, login), shown: visibleText(directory) });
  } finally {
    release();
  }
}

/** `open` alone would create a database under a misspelt name, or among other files. */
async function openDirectory(directory: string, keys: KeySettings, mayCreate: boolean): Promise<EmbeddedDatabase> {
  if (directory === "") throw new EnvelopeError("CONFIG", "--data is empty; it must name a data directory");
  const path = resolve(homePath(directory));
  if (!hasIdentity(new RealDisk(), path) && !(mayCreate && isVacant(path))) {
    const problem = existsSync(path) ? "is not a data directory" : "does not exist";
    const needed = `one that open() or a node has created${mayCreate ? ", or a new or empty one" : ""}`;
    throw new EnvelopeError("CONFIG", `${path} ${problem}; --data needs ${needed}`);
  }
  const encryptionKey = masterKeyOf(keys, path);
  try {
    return await open({ path, ...(encryptionKey && { encryptionKey }) });
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    const advice = adviceFor(cause) ?? keyAdvice(cause, new RealDisk(), path, keys);
    throw new EnvelopeError(cause.code, cause.message + advice);
  }
}

function isVacant(path: string): boolean {
  if (!existsSync(path)) return true;
  return statSync(path).isDirectory() && readdirSync(path).every((name) => name === LOST_AND_FOUND);
}

function adviceFor({ code, message }: EnvelopeError): string | null {
  if (code === "DIRECTORY_IN_USE") return "; for this command, use --target with that port";
  return message.includes("node of a cluster") ? "; use --target with the running cluster" : null;
}

/** The part of a socket that the clients use. */
class MemorySocket extends Duplex {
  #connection: Connection | null = null;

  constructor(network: Network) {
    super();
    const opened = (connection: Connection) => {
      this.#connection = connection;
      queueMicrotask(() => (this.destroyed ? connection.terminate() : this.emit("connect")));
      return { onData: (bytes: Uint8Array) => this.push(bytes), onDrain() {}, onClose: () => this.destroy() };
    };
    network.dial(ADDRESS, opened, (reason) => this.destroy(new Error(reason)));
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  override _read(): void {
    // The other side pushes its bytes.
  }

  override _write(bytes: Uint8Array, _encoding: string, done: () => void): void {
    this.#connection?.write(bytes, 0, bytes.length);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#connection?.terminate();
    done(error);
  }
}

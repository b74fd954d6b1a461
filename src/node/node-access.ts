/**
 * Access control of a node: the audit log, password checks, the first user, and the rule that a node which other
 * machines can reach is never open by mistake. Part of the composition root. Main thread.
 */
import { join } from "node:path";
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { isLoopback } from "../core/address.ts";
import { runCatching } from "../core/waiting.ts";
import { errorReply } from "../server/command-api/texts.ts";
import type { NodeSettings } from "./config.ts";
import { text, utf8 } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import { type AppendFile, type FoundLines, NOTHING_FOUND } from "../env/append-file.ts";
import type { Timer } from "../env/clock.ts";
import type { Environment } from "../env/environment.ts";
import { MemoryAppendFile, MemoryDisk } from "../env/disk/memory-disk.ts";
import { openAppendFile } from "../env/disk/real-append-file.ts";
import { RealDisk } from "../env/disk/real-disk.ts";
import { realPasswords } from "../env/real-passwords.ts";
import { replaceFile } from "../engine/wal/replace-file.ts";
import type { UserRecord } from "../record/system/access-format.ts";
import { Access } from "../server/access/access.ts";
import { AuditLog, RecordedAct } from "../server/access/audit-log.ts";
import { FormerRights } from "../server/access/former-rights.ts";
import { passwordProblem } from "../server/access/user-options.ts";
import { PendingReset } from "./pending-reset.ts";

const AUDIT_FILE = "audit.log";
const AUDIT_HEAD_FILE = "audit.head";
/** Exists in directories in which ACL SETUSER leaves the user `default` open, as Redis does. */
export const DEFAULT_OPEN_FILE = "default-open";
/** Exists once the node has required a login, and holds the version of the users at that time. */
export const LOGIN_FILE = "login-required";
/** The version of the users after the first one has been created. */
const FIRST_VERSION = 1;
/**
 * The interval for asking shard 0 about users: always on a node without a replica of it, and on other nodes until they
 * get an answer.
 */
const LOOK_MS = 1_000;
/** Another node may still be creating the first user. */
const LOOKS_UNTIL_REFUSAL = 10;
const FIRST_ROLES = ["admin", "cluster"];

const ADVICE =
  "give it initialUser and initialPasswordFile, or bind client, peer and http to 127.0.0.1; insecureOpen = true serves everybody";
const USERS_LOST = "this node requires a login, but its users are lost";
const USERS_LOST_ADVICE = "start it with --initial-user and --initial-password-file";

interface AccessAtStart {
  readonly audit: AuditLog;
  readonly firstUser: UserRecord | null;
  readonly isForOthers: boolean;
  readonly leavesDefaultOpen: boolean;
}

export class NodeAccess {
  readonly access: Access;
  readonly #node: ClusterNode;
  readonly #settings: NodeSettings;
  readonly #environment: Environment;
  readonly #audit: AuditLog;
  readonly #mayBeOpen: boolean;
  readonly #fail: (reason: string) => void;
  readonly #firstUser: UserRecord | null;
  readonly #reset: PendingReset;
  #isFirstUserSettled = false;
  #timer: Timer | null = null;
  #emptyLooks = 0;
  /** Whether LOGIN_FILE exists. */
  #isRemembered: boolean;
  #isStopped = false;

  private constructor(
    node: ClusterNode,
    settings: NodeSettings,
    environment: Environment,
    { audit, firstUser, isForOthers, leavesDefaultOpen }: AccessAtStart,
    fail: (reason: string) => void,
  ) {
    this.#node = node;
    this.#settings = settings;
    this.#environment = environment;
    this.#audit = audit;
    this.#firstUser = firstUser;
    this.#fail = fail;
    this.#mayBeOpen = settings.insecureOpen || !isForOthers;
    const { loginChecks: checksMax } = settings;
    const whyUnknown = (): string | null =>
      node.coordinator.exclusion.reason ?? (this.#areUsersLost ? `${USERS_LOST}; ${USERS_LOST_ADVICE}` : null);
    const options = { mayBeOpen: this.#mayBeOpen, isLocal: !isForOthers, leavesDefaultOpen, checksMax, whyUnknown };
    this.access = new Access(node.coordinator.access, realPasswords, audit, environment, options);
    node.coordinator.moments.guardWith(new FormerRights(this.access, node.coordinator.moments));
    this.#isRemembered = environment.disk.exists(join(settings.data, LOGIN_FILE));
    node.records.access.onChange(() => this.#rememberLogin());
    node.records.access.onChange(() => this.#explainFirstUser());
    this.#reset = new PendingReset(node, settings.data, audit, environment);
  }

  /** `addresses` are those on which the node listens. `fail` ends the node. Throws CONFIG and IO. */
  static async open(
    node: ClusterNode,
    settings: NodeSettings,
    addresses: readonly string[],
    environment: Environment,
    fail: (reason: string) => void,
  ): Promise<NodeAccess> {
    // Before anything is awaited, so that the first report to a peer has it.
    node.health.loginFrom = expectedVersion(settings, environment);
    node.records.access.expect(node.health.loginFrom);
    const firstUser = await firstUserOf(settings);
    const { file, found } = await openAuditFile(settings.data, environment);
    const audit = new AuditLog(file, found, environment.clock, environment.log, {
      fileBytesMax: settings.auditFileBytes,
      filesKept: settings.auditFilesKept,
    });
    audit.start(settings.id);
    const isForOthers = !addresses.every(isLoopback);
    if (settings.insecureOpen && isForOthers) {
      environment.log.warn("INSECURE: until there is a user, every client that reaches the ports has all rights", {
        because: "insecureOpen is set",
      });
    }
    const leavesOpen = leavesDefaultOpen(settings.data, found, environment);
    const start = { audit, firstUser, isForOthers, leavesDefaultOpen: leavesOpen };
    return new NodeAccess(node, settings, environment, start, fail);
  }

  /** Starts to read the catalog. */
  start(): void {
    this.#explainFirstUser();
    this.#reset.start();
    this.#look();
  }

  /**
   * Whether it is known if there are users, the configured first user has been created if there was none, and a pending
   * password reset has been tried.
   */
  get isKnown(): boolean {
    if (this.#reset.isUntried) return false;
    return (
      this.#node.coordinator.access.isConfirmed && (this.#node.records.access.version > 0 || this.#firstUser === null)
    );
  }

  /** Why a node without other members must not serve; null if it may. */
  get refusal(): EnvelopeError | null {
    if (this.#mayBeOpen || this.#node.records.access.version > 0) return null;
    return new EnvelopeError("CONFIG", `there are no users, and the ports are open to other machines: ${ADVICE}`);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#reset.stop();
    await this.#audit.close();
  }

  /** Whether shard 0 has no users although this node has required a login, as after a salvage. */
  get #areUsersLost(): boolean {
    return (
      this.#isRemembered && this.#firstUser === null && this.#emptyLooks > 0 && this.#node.records.access.version === 0
    );
  }

  readonly #look = (): void => {
    if (this.#isStopped) return;
    this.#rememberLogin();
    if (this.#isUpToDate()) this.#lookLater();
    else {
      runCatching(this.#node.coordinator.access.refresh(), (error) => {
        const isUnanswered = error !== undefined && this.#emptyLooks === 0;
        if (isUnanswered || this.#node.records.access.version > 0) this.#lookLater();
        else this.#foundNoUsers();
      });
    }
  };

  /** After a restart the node may not reach shard 0, and its own replica may not have applied the users yet. */
  #rememberLogin(): void {
    const { catalog } = this.#node.coordinator.access;
    if (this.#isRemembered || this.#isStopped || catalog.version === 0 || catalog.isBehind || this.access.isOpen)
      return;
    const { disk, log } = this.#environment;
    const { data } = this.#settings;
    this.#node.health.loginFrom = catalog.version;
    this.#node.health.hasNews = true;
    try {
      replaceFile(disk, data, join(data, LOGIN_FILE), utf8(`${catalog.version}\n`));
      this.#isRemembered = true;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      log.debug("the node could not record that it requires a login, and will try again", { why: cause.message });
    }
  }

  /** Logs once why `initialUser` has no effect. Hashes are salted, so an equal one was made by this process. */
  #explainFirstUser(): void {
    const { content } = this.access;
    if (this.#firstUser === null || this.#isFirstUserSettled || content.version === 0) return;
    this.#isFirstUserSettled = true;
    const user = this.#settings.initialUser;
    if (content.users.get(user)?.hash === this.#firstUser.hash) return;
    const why = "there are users already; to replace a lost password, see envelopedb reset-password --help";
    this.#environment.log.info("the setting initialUser is ignored", { user, why });
  }

  /** A node with a replica of shard 0 receives changes automatically. */
  #isUpToDate(): boolean {
    const { coordinator } = this.#node;
    const { access } = coordinator;
    const needsUsers = this.#firstUser !== null || !this.#mayBeOpen || this.#isRemembered;
    if (!access.isConfirmed || (access.catalog.version === 0 && needsUsers)) return false;
    const catalogShard = coordinator.status.shards()[0];
    return catalogShard?.voters.includes(coordinator.status.nodeName) === true;
  }

  #lookLater(): void {
    this.#timer = this.#environment.clock.after(LOOK_MS, this.#look);
  }

  /**
   * Either shard 0 has no users, or it had none and is silent now because the other nodes have ended for that reason.
   */
  #foundNoUsers(): void {
    this.#emptyLooks += 1;
    if (this.#firstUser !== null) return this.#enterFirstUser(this.#firstUser);
    if (this.#areUsersLost && this.#emptyLooks === 1)
      this.#environment.log.error(USERS_LOST, { next: USERS_LOST_ADVICE });
    if (!this.#mayBeOpen && this.#emptyLooks >= LOOKS_UNTIL_REFUSAL && this.refusal !== null) {
      this.#fail(this.refusal.message);
    }
    this.#lookLater();
  }

  #enterFirstUser(user: UserRecord): void {
    const name = this.#settings.initialUser;
    const command = `user|add ${name}`;
    const event = { event: "act", user: "", address: "", command, bucket: "", outcome: "" } as const;
    const details = { roles: user.roles };
    this.#audit.record({ ...event, outcome: "initialUser", details }, (sequence) => {
      if (sequence === 0 || this.#isStopped) return this.#lookLater();
      const act = new RecordedAct(this.#audit, event, sequence);
      runCatching(this.#node.coordinator.access.found(name, user), (error) => {
        act.end(error === undefined ? null : errorReply(error.code, error.message));
        if (error === undefined) this.#environment.log.info("the first user has been entered", { user: name });
        this.#lookLater();
      });
    });
  }
}

/** The version of the users that the node must have read before it may be open; 0 if it expects none. */
function expectedVersion({ data, initialUser }: NodeSettings, { disk }: Environment): number {
  const path = join(data, LOGIN_FILE);
  if (!disk.exists(path)) return initialUser === "" ? 0 : FIRST_VERSION;
  const version = Number(text(disk.readWhole(path)));
  return Number.isSafeInteger(version) && version > 0 ? version : FIRST_VERSION;
}

/** In directories of earlier releases the first user of any kind closes `default`, and their operators rely on that. */
function leavesDefaultOpen(directory: string, { firstLine }: FoundLines, { disk }: Environment): boolean {
  const path = join(directory, DEFAULT_OPEN_FILE);
  if (disk.exists(path)) return true;
  if (firstLine !== null) return false;
  replaceFile(disk, directory, path, utf8("ACL SETUSER leaves the user default open to this machine.\n"));
  return true;
}

async function openAuditFile(
  directory: string,
  { disk }: Environment,
): Promise<{ readonly file: AppendFile; readonly found: FoundLines }> {
  if (disk instanceof MemoryDisk) return { file: new MemoryAppendFile(), found: NOTHING_FOUND };
  return openAppendFile(join(directory, AUDIT_FILE), join(directory, AUDIT_HEAD_FILE));
}

/** The user in the settings, with the hash of its password; null if there is none. Throws CONFIG. */
export async function firstUserOf(settings: NodeSettings): Promise<UserRecord | null> {
  const { initialUser, initialPasswordFile } = settings;
  if (initialUser === "" && initialPasswordFile === undefined) return null;
  if (initialUser === "" || initialPasswordFile === undefined) {
    throw new EnvelopeError("CONFIG", "initialUser and initialPasswordFile go together");
  }
  const [password = ""] = readText(initialPasswordFile).split(/\r?\n/);
  const bytes = utf8(password);
  if (passwordProblem(bytes.length) !== null) {
    throw new EnvelopeError("CONFIG", `the first line of ${initialPasswordFile} is no password of 8 to 1024 bytes`);
  }
  const hash = await realPasswords.hash(bytes);
  return { id: 0, hash, enabled: true, roles: FIRST_ROLES, grants: [], revision: 0 };
}

/** Reads a file of the operator from the real file system, wherever the database's files are. */
function readText(path: string): string {
  try {
    return text(new RealDisk().readWhole(path));
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    throw new EnvelopeError("CONFIG", `initialPasswordFile cannot be read: ${cause.message}`);
  }
}

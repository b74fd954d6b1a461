/**
 * Applies the password reset that `reset-password` has left in the data directory. The node proposes it as an ordinary
 * change of the user, so it needs a majority, and only a member can deliver it. The change names the revision that the
 * command has read. Revisions only grow, so the reset applies at most once, whatever happens to the file.
 * Part of the composition root; main thread.
 */
import { join } from "node:path";
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { caught, EnvelopeError } from "../core/errors.ts";
import { awaited, runCatching, type Waiting } from "../core/waiting.ts";
import type { Timer } from "../env/clock.ts";
import type { Environment } from "../env/environment.ts";
import { PASSWORD_RESET_FILE, type PasswordReset } from "../record/system/access-format.ts";
import { type AuditLog, NOT_RECORDED, RecordedAct } from "../server/access/audit-log.ts";

const RETRY_MS = 1_000;
const OUTDATED = "the user has changed since this directory last saw it";
const OTHER_CLUSTER = "the directory was recovered or forked after the command";
const ADVICE = "let the node catch up, stop it, and run reset-password again";

export class PendingReset {
  readonly #node: ClusterNode;
  readonly #directory: string;
  readonly #audit: AuditLog;
  readonly #environment: Environment;
  /** All attempts of this process share one line in the audit log. */
  #act: RecordedAct | null = null;
  #timer: Timer | null = null;
  #isUntried = false;
  #isStopped = false;

  constructor(node: ClusterNode, directory: string, audit: AuditLog, environment: Environment) {
    this.#node = node;
    this.#directory = directory;
    this.#audit = audit;
    this.#environment = environment;
  }

  /** Whether there is a reset whose first attempt has not ended. */
  get isUntried(): boolean {
    return this.#isUntried;
  }

  /** An unreadable file does not stop the node, because no data depends on it. */
  start(): void {
    const reset = caught(() => this.#node.identity.readFile(PASSWORD_RESET_FILE));
    if (reset instanceof EnvelopeError) {
      this.#environment.log.warn("the password reset is ignored", { why: reset.message });
    } else if (reset !== null) {
      this.#isUntried = true;
      this.#retryUntilDone(reset);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #retryUntilDone(reset: PasswordReset): void {
    const { clock, log } = this.#environment;
    runCatching(this.#attempt(reset), (error) => {
      const isFirst = this.#isUntried;
      this.#isUntried = false;
      if (error === undefined || this.#isStopped) return;
      if (isFirst) log.warn("the password reset is waiting", { user: reset.user, why: error.message });
      this.#timer = clock.after(RETRY_MS, () => this.#retryUntilDone(reset));
    });
  }

  *#attempt({ sharedId, user: name, revision, oldHash, hash }: PasswordReset): Waiting {
    const { access } = this.#node.coordinator;
    const user = yield* access.currentUser(name);
    if (this.#isStopped) return;
    this.#act ??= yield* this.#record(name);
    const isOwn = sharedId === this.#node.identity.sharedId;
    const isDue = isOwn && user?.revision === revision && user.hash === oldHash;
    if (isDue && !this.#isStopped) {
      const { formerHash: _, ...rest } = user;
      yield* access.change("users", name, revision, { ...rest, hash });
    }
    if (this.#isStopped) return;
    // The user has the new hash already after a crash, or after an attempt with an unknown outcome.
    const isApplied = isDue || user?.hash === hash;
    const why = isOwn ? OUTDATED : OTHER_CLUSTER;
    this.#act.end(isDue ? null : isApplied ? "done earlier" : why);
    const { disk, log } = this.#environment;
    disk.remove(join(this.#directory, PASSWORD_RESET_FILE.name));
    if (isApplied) log.warn("the password has been reset", { user: name });
    else log.warn("the password reset is ignored", { user: name, why, advice: ADVICE });
  }

  *#record(name: string): Waiting<RecordedAct> {
    const command = `reset-password ${name}`;
    const event = { event: "act", user: "", address: "", command, bucket: "", outcome: "" } as const;
    const sequence = yield* awaited<number>((done) => this.#audit.record(event, done));
    if (sequence === 0) throw NOT_RECORDED;
    return new RecordedAct(this.#audit, event, sequence);
  }
}

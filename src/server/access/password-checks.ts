/**
 * Checks passwords with as little work as possible, because hashing is slow by design:
 *
 *   - simultaneous logins with the same name and password from one address share a check (a pool of connections);
 *   - a wrong password is remembered, and is refused at once when it comes again from there (a program with an old
 *     password). It is no new guess and does not count as one.
 *
 * Wrong passwords are remembered as a MAC with a random key of this process and the revision of the user, so a change
 * of the user invalidates them. Right passwords are not remembered. Main thread only.
 */
import type { Logger } from "../../env/environment.ts";
import type { Passwords } from "../../env/passwords.ts";
import type { UserRecord } from "../../record/system/access-format.ts";
import { RecentMap } from "./recent-map.ts";

export type PasswordVerdict =
  | "right"
  | "wrong"
  /** Wrong, and tried before with this name from another address. */
  | "wrongElsewhere"
  /** Wrong, as it was before from this address. */
  | "wrongAgain"
  /** Not checked, because `mayBeChecked` returned false. */
  | "refused"
  /** Not checked: too many are waiting, or the hash could not be computed. */
  | "busy";

const PASSWORD_BYTES_MAX = 1_024;
const KEY_BYTES = 32;
const WRONG_MAX = 8_192;
const NO_PASSWORD = Uint8Array.of(0);
/** The hash of an unknown password, with the same parameters as all others. */
const NOBODYS_HASH =
  "$argon2id$v=19$m=19456,t=2,p=1$+EozF1mB7y8mX/SgmumpHgRWgvJuSwAFGvGOWx9FUmU$smtj37LVTUc1sT3bN+iBAS4airXT8LT/mdkX1m5xOfo";

export interface PasswordQuestion {
  readonly name: string;
  /** Undefined: the user does not exist. */
  readonly user: UserRecord | undefined;
  readonly password: Uint8Array;
  readonly host: string;
  /** Called when the check is about to begin. */
  readonly mayBeChecked: () => boolean;
}

type Tell = (verdict: PasswordVerdict) => void;

export class PasswordChecks {
  readonly #passwords: Passwords;
  readonly #log: Logger;
  readonly #queue: PasswordQueue;
  readonly #key = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
  readonly #wrong = new RecentMap<true>(WRONG_MAX);
  /** The callers that wait for each check. */
  readonly #waiting = new Map<string, Tell[]>();
  /**
   * The largest number of passwords of any user. A wrong password is compared as often, so the time does not tell which
   * users have two.
   */
  hashesMax = 1;

  constructor(passwords: Passwords, checksMax: number, log: Logger) {
    this.#passwords = passwords;
    this.#log = log;
    this.#queue = new PasswordQueue(checksMax);
  }

  /** `done` is called once, during the call or later. */
  check(question: PasswordQuestion, done: Tell): void {
    const { user, password, host } = question;
    const guess = this.#macOf(question);
    const place = `${host} ${guess}`;
    if (this.#wrong.touch(place)) return done("wrongAgain");
    const waiting = this.#waiting.get(place);
    if (waiting !== undefined) {
      waiting.push(done);
      return;
    }
    this.#waiting.set(place, [done]);
    const isQueued = this.#queue.add(host, async () => {
      if (!question.mayBeChecked()) return this.#tell(place, "refused");
      const isRight = await this.#isRight(user, password);
      if (isRight !== false) return this.#tell(place, isRight === null ? "busy" : "right");
      const isNew = !this.#wrong.touch(guess);
      for (const key of [guess, place]) this.#wrong.set(key, true);
      this.#tell(place, isNew ? "wrong" : "wrongElsewhere");
    });
    if (!isQueued) this.#tell(place, "busy");
  }

  /** Computes the hash of a new password, in turn with the checks; null if too many are waiting, or if it failed. */
  hash(host: string, password: Uint8Array, done: (hash: string | null) => void): void {
    const isQueued = this.#queue.add(host, async () => done(await this.#passwords.hash(password).catch(() => null)));
    if (!isQueued) done(null);
  }

  /** The other callers made the same guess at the same time. */
  #tell(place: string, verdict: PasswordVerdict): void {
    const [first, ...others] = this.#waiting.get(place) ?? [];
    this.#waiting.delete(place);
    first?.(verdict);
    const isWrong = verdict === "wrong" || verdict === "wrongElsewhere";
    for (const tell of others) tell(isWrong ? "wrongAgain" : verdict);
  }

  /**
   * An empty or too long password, and an unknown user or one without a password, take as long as any other. Null if it
   * failed.
   */
  async #isRight(user: UserRecord | undefined, password: Uint8Array): Promise<boolean | null> {
    const bytes = isUsable(password) ? password : NO_PASSWORD;
    const hashes = user === undefined ? [] : hashesOf(user);
    try {
      for (let i = 0; i < Math.max(this.hashesMax, hashes.length); i++) {
        const hash = hashes[i];
        if ((await this.#passwords.verify(bytes, hash ?? NOBODYS_HASH)) && hash !== undefined) return true;
      }
      return false;
    } catch (cause) {
      // Out of memory, or an invalid hash. The message may contain the password.
      this.#log.error("a login could not be checked", { why: cause instanceof Error ? cause.name : "unknown" });
      return null;
    }
  }

  #macOf({ name, user, password }: PasswordQuestion): string {
    const mac = new Bun.CryptoHasher("sha256", this.#key).update(`${name} ${user?.revision ?? 0} `);
    return mac.update(isUsable(password) ? password : NO_PASSWORD).digest("base64");
  }
}

/** The valid passwords of a user, the newest first. */
export function hashesOf({ hash, formerHash }: UserRecord): readonly string[] {
  return [hash, formerHash ?? ""].filter((one) => one !== "");
}

function isUsable(password: Uint8Array): boolean {
  return password.length > 0 && password.length <= PASSWORD_BYTES_MAX;
}

const WAITING_MAX = 1_024;
const WAITING_OF_HOST_MAX = 256;

type Check = () => Promise<void>;

/**
 * Executes work on passwords, a few at a time, because each takes a core and its own memory for a while. The number of
 * waiting ones is limited, in total and for each address, and addresses take turns. So a flood from one address does
 * not delay others for long.
 */
export class PasswordQueue {
  readonly #runningMax: number;
  /** By address, in the order of their turns. */
  readonly #waiting = new Map<string, Check[]>();
  #waitingCount = 0;
  #running = 0;

  constructor(runningMax: number) {
    this.#runningMax = runningMax;
  }

  /** Runs `check`, which must not fail, in its turn; false if too many are waiting. */
  add(host: string, check: Check): boolean {
    const queue = this.#waiting.get(host) ?? [];
    if (this.#waitingCount >= WAITING_MAX || queue.length >= WAITING_OF_HOST_MAX) return false;
    queue.push(check);
    this.#waiting.set(host, queue);
    this.#waitingCount += 1;
    this.#next();
    return true;
  }

  #next(): void {
    while (this.#running < this.#runningMax) {
      const check = this.#take();
      if (check === null) return;
      this.#running += 1;
      void check().finally(() => {
        this.#running -= 1;
        this.#next();
      });
    }
  }

  /** The first check of the next address, which then goes to the end of the queue. */
  #take(): Check | null {
    for (const [host, queue] of this.#waiting) {
      const check = queue.shift();
      this.#waiting.delete(host);
      if (queue.length > 0) this.#waiting.set(host, queue);
      if (check === undefined) continue;
      this.#waitingCount -= 1;
      return check;
    }
    return null;
  }
}

/**
 * Hashes and checks passwords, which is slow by design. This runs on threads of the runtime and does not block the
 * caller. The caller limits how many run at once, because each needs its own memory.
 */
export interface Passwords {
  /** The text contains a random salt and the parameters. */
  hash(password: Uint8Array): Promise<string>;
  /** Takes the same time whether the password matches or not. */
  verify(password: Uint8Array, hash: string): Promise<boolean>;
}

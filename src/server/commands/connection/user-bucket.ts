/**
 * The first bucket of a user's connections. Redis clients repeat the login on every new connection, but not USE. So a pool stays
 * in one bucket, even after a reconnection.
 *
 * The name is checked when it is given to the user. If the bucket is dropped later, no other one replaces it: the commands of the
 * connection are refused until it selects a bucket, or until the name exists again. Main thread only.
 */
import type { UserRecord } from "../../../record/system/access-format.ts";
import { whenDone } from "../../admin/bucket-steps.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { changeUser } from "../../admin/user-changes.ts";
import type { UserOptions } from "../../access/user-options.ts";
import type { Done } from "../../command/replies.ts";

/** `known` null: a new user. The new password is overwritten. */
export function changeUserHere(
  client: ConnectedClient,
  name: string,
  known: UserRecord | null,
  options: UserOptions,
  done: Done,
): void {
  const { access } = client.port;
  const { bucket, password } = options;
  if (bucket === null || bucket === "") return changeUser(access, name, known, options, done);
  const found: Done = (error) => {
    if (error === null) return changeUser(access, name, known, options, done);
    password?.fill(0);
    done(error);
  };
  client.coordinator.buckets.lookUp(bucket, whenDone(found), 0);
}

/** Call it after a login. Without a bucket of the user, the connection stays in its present one. */
export function startInBucketOf(client: ConnectedClient, user: string): void {
  const bucket = client.port.access.content.users.get(user)?.bucket;
  if (bucket !== undefined) client.useBucket(client.coordinator.buckets.ref(bucket));
}

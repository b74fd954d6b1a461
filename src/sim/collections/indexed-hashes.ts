/**
 * Clients that change hashes in every way, while an index on them is built and verified. Long fields push the indexed
 * ones into pages. After the faults, replica-entries.ts compares the entries of every replica with its hashes.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import { isError } from "../../record/result.ts";
import { checkIndex, createIndex } from "../../modules/query/ports/indexes.ts";
import { call } from "../clients/index-clients.ts";
import { atNode, write, writing } from "../requests.ts";
import type { Task, Tasks } from "../tasks.ts";
import { CommandSender } from "./calls.ts";
import { REFUSED } from "./model.ts";

const INDEX = "hashes";
const DEFINITION = { on: "hash", prefix: "hash", fields: { color: "string", size: "number" } };
const KEY_COUNT = 4;
const PADDING = "~".repeat(700);
/** K and L are keys, and N is a small number. */
const COMMANDS = [
  "hset K color cN size N",
  "hset K color cN size N aN ~ dN ~ tN ~",
  "hset K color cN bN ~ uN ~",
  "hincrby K size N",
  "hdel K color aN",
  "hdel K size",
  "hpexpire K 30N fields 2 color aN",
  "hsetex K px 90N fields 2 size N bN ~",
  "rename K L",
  "copy K L",
  "del K",
];

export function* changeHashes(tasks: Tasks, bucket: string): Task {
  const { random } = tasks;
  const sender = new CommandSender(tasks);
  while (!tasks.isClosing) {
    const place = random.below(KEY_COUNT);
    const words = { K: `hash${place}`, L: `hash${(place + 1) % KEY_COUNT}`, N: random.below(9) };
    const command = random.pick(COMMANDS).replace(/[A-Z]/g, (letter) => String(words[letter as keyof typeof words]));
    const replies = yield* sender.send(bucket, [command.split(" ")], PADDING);
    if (replies[0] === REFUSED) tasks.violations.push(`${command} was refused without a cause`);
    if (random.chance(0.9)) continue;
    const lifeMs = random.pick([random.between(1, 200), 86_400_000_000]);
    yield atNode((node) =>
      write(bucket, writing(CommandType.expire, utf8(words.K), undefined, node.wallMs() + lifeMs)),
    );
  }
}

export function* verifyHashes(tasks: Tasks, bucket: string): Task {
  while (isError(yield* call(bucket, (requester) => createIndex(requester, INDEX, DEFINITION))));
  while (!tasks.isClosing) {
    const check = yield* call(bucket, (requester) => checkIndex(requester, INDEX, "verify"));
    if (isError(check)) continue;
    tasks.work["indexed hashes"] += check.entries;
    if (check.faultyKey !== null)
      tasks.violations.push(`verify finds a fault in the entries of ${text(check.faultyKey)}`);
  }
}

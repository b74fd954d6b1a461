/** Draws the next command of a simulated engine's log, of all kinds. */
import type { Random } from "../../core/random.ts";
import {
  type CommandDraft,
  type CommandScope,
  catalogCommand,
  fence,
  randomKey,
  randomKeyCommand,
} from "./engine-command.ts";
import { randomTransaction } from "./engine-transactions.ts";

export function randomCommand(random: Random, scope: CommandScope): CommandDraft {
  if (random.chance(0.02)) return catalogCommand(random, scope);
  if (random.chance(0.012)) return fence(scope.buckets[random.below(scope.buckets.length)] ?? 1);
  const bucket = scope.buckets[random.below(scope.buckets.length)] ?? 1;
  if (random.chance(0.06)) return randomTransaction(random, scope, bucket);
  return randomKeyCommand(random, scope, bucket, randomKey(random));
}

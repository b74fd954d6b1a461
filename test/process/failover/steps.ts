/** The commands that a pipelining client chooses from, and what the reply to each says about counters and lists. */
import type { Random } from "../../../src/core/random.ts";

export interface Keys {
  /** Only this client uses them. There are enough to lie in several shards. */
  readonly counters: readonly string[];
  /** A list of this client that only grows. */
  readonly journal: string;
  /** A list from which this client pops each element right behind its push. */
  readonly inbox: string;
  /** All clients write to these two, and consumers wait at the queue. */
  readonly sharedCounter: string;
  readonly queue: string;
}

/** `count` and `append` return the counter's new value. The length that `push` returns is not checked. */
export type Effect =
  | { readonly kind: "count" | "read" | "pop"; readonly key: string }
  | { readonly kind: "append" | "push"; readonly key: string; readonly element: string };

export interface Step {
  readonly name: string;
  readonly requests: readonly (readonly string[])[];
  /** One for each item of the last reply, or one for the whole reply. */
  readonly effects: readonly Effect[];
}

/** Shorter than a failover, so that a pop must outlast its own timeout to learn its outcome. */
const POP_SECONDS = "0.2";
/** It writes a value that it has read, so a stale run would lose an increment. */
const SCRIPT = `local sums = {}
for i, key in ipairs(KEYS) do
  sums[i] = (redis.call('GET', key) or 0) + 1
  redis.call('SET', key, sums[i])
end
return sums`;

/** Steps that are sent together. `element` is new for each call. */
export function randomSteps(random: Random, keys: Keys, element: string): Step[] {
  const { counters, journal, inbox, sharedCounter, queue } = keys;
  const counter = counters[random.u32() % counters.length]!;
  const push = (kind: "append" | "push", key: string): Step => single(["LPUSH", key, element], { kind, key, element });
  const choices: Step[][] = [
    [increment(counter)],
    [get(counter), increment(counter), get(counter)],
    [getAll(counters), increment(counter)],
    [increment(sharedCounter), get(sharedCounter)],
    [single(["LLEN", journal], { kind: "read", key: journal }), push("append", journal)],
    [push("push", queue)],
    [push("push", inbox), pop(inbox)],
    [multi("MULTI of one key", [increment(counter), get(counter), increment(counter)])],
    [multi("MULTI of many keys", [...counters.map(increment), push("append", journal)])],
    [get(counter), script([counter])],
    [script(counters.slice(0, 2))],
  ];
  return choices[random.u32() % choices.length]!;
}

/** A script that conflicts with the writes of all other clients, between commands that must keep their order. */
export function contendedSteps(counter: string, sharedCounter: string): Step[] {
  return [get(counter), script([counter, sharedCounter]), increment(counter), get(sharedCounter)];
}

export function pop(key: string): Step {
  return single(["BRPOP", key, POP_SECONDS], { kind: "pop", key });
}

function single(request: readonly string[], effect: Effect): Step {
  return { name: request[0]!, requests: [request], effects: [effect] };
}

function increment(key: string): Step {
  return single(["INCR", key], { kind: "count", key });
}

function get(key: string): Step {
  return single(["GET", key], { kind: "read", key });
}

function getAll(keys: readonly string[]): Step {
  return { name: "MGET", requests: [["MGET", ...keys]], effects: keys.map((key) => ({ kind: "read", key })) };
}

function multi(name: string, steps: readonly Step[]): Step {
  const requests = [["MULTI"], ...steps.flatMap((step) => step.requests), ["EXEC"]];
  return { name, requests, effects: steps.flatMap((step) => step.effects) };
}

function script(keys: readonly string[]): Step {
  const requests = [["EVAL", SCRIPT, String(keys.length), ...keys]];
  return { name: `EVAL of ${keys.length}`, requests, effects: keys.map((key) => ({ kind: "count", key })) };
}

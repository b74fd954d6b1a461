/** The cells that have a limit of their own, and the one list of exceptions from the rules. */
import type { Exception, Limit } from "./rules.ts";

/** The rules cannot guard all of these, because some are the cells with which the rules compare. */
export const LIMITS: readonly Limit[] = [
  { load: "own key and counter", setUp: "four shards", most: { waits: 20 } },
  { load: "multi and counter", setUp: "four shards", most: { waits: 25 } },
  { load: "incr", setUp: "a schema", most: { waits: 4 } },
  { load: "multi and counter", setUp: "a schema", most: { waits: 4 } },
  { load: "json field", setUp: "a schema", most: { waits: 4 } },
  // One more than the sign-up with a guard key on a leader.
  { load: "sign-up with a query", setUp: "plain", most: { waits: 5.5 } },
  { load: "pipeline", setUp: "four shards with a quota and a schema", most: { waits: 25 } },
  // A follower takes no drafts, and a client that reaches the leader sends its transactions there.
  { load: "typed transfer", setUp: "plain", place: "a leader", most: { requests: 3 } },
  { load: "sale", setUp: "plain", place: "a leader", most: { runs: 1.1 } },
];

/** The clients of these lasting loads take turns for longer than their timeout, so some of them may get errors. */
export const TAKING_TURNS: readonly Pick<Limit, "load" | "setUp">[] = [];

const HISTORY = ["history", "four shards with history and changes"];
const NOTIFICATIONS = ["notifications", "four shards with notifications"];
const EACH_VERSION = ["changes", ...HISTORY, ...NOTIFICATIONS];
const WITHOUT_FEATURES = ["plain", "four shards"];

export const EXCEPTIONS: readonly Exception[] = [
  {
    rule: "crowds",
    loads: ["sign-up with a query"],
    setUps: ["four shards"],
    cost: { waits: 3_300 },
    reason: "Over several shards, a commit after a query locks the bucket, so such commits take turns.",
  },
  {
    rule: "set-ups",
    loads: ["shared large value"],
    setUps: EACH_VERSION,
    cost: { bytes: 100_000 },
    reason: "History, changes and notifications need each version of the value. A plain bucket stores one per commit.",
  },
  {
    rule: "set-ups",
    loads: ["bitmap"],
    setUps: EACH_VERSION,
    cost: { waits: 8, bytes: 870_000 },
    reason: "They need each version of the bitmap too, and twenty of these take several commits.",
  },
  {
    rule: "set-ups",
    loads: ["collections in a script"],
    setUps: EACH_VERSION,
    cost: { bytes: 3_100 },
    reason: "Each script logs the pages that it has changed. In a plain bucket, the scripts of a commit share them.",
  },
  {
    rule: "set-ups",
    loads: ["collections", "blocked pop"],
    setUps: HISTORY,
    cost: { bytes: 5_000 },
    reason: "A history keeps each version of a collection's pages in the tables, although a write changes one member.",
  },
  {
    rule: "set-ups",
    loads: ["own key and counter", "counter and own key", "counter in ARGV", "transfers", "multi with script"],
    setUps: ["changes"],
    cost: { bytes: 330 },
    reason: "The feed stores both writes of each request. A plain bucket stores the counter once per commit.",
  },
  {
    rule: "set-ups",
    loads: ["typed increment", "typed setPath"],
    setUps: ["a schema", "four shards with a quota and a schema"],
    cost: { waits: 31, bytes: 460 },
    reason: "A schema needs a two-phase commit for them, and its decision records the outcome of one session only.",
  },
  {
    rule: "set-ups",
    loads: ["typed batch and counter"],
    setUps: ["a schema"],
    cost: { waits: 31 },
    reason: "A schema needs a two-phase commit for its increment, and such a commit has one session only.",
  },
  {
    rule: "crowds",
    loads: ["typed batch and counter"],
    setUps: ["four shards"],
    cost: { waits: 670 },
    reason: "A commit over shards records the outcome of one session only, so typed batches on one key take turns.",
  },
  {
    rule: "places",
    loads: ["collections in a script"],
    setUps: ["four shards"],
    cost: { waits: 60 },
    reason: "Each node batches its own scripts over shards, so the nodes conflict, and then take turns on the key.",
  },
  {
    rule: "places",
    loads: ["refused"],
    setUps: WITHOUT_FEATURES,
    cost: { waits: 11.5 },
    reason: "Each refused script runs by itself, and the later scripts of its connection wait for it.",
  },
  {
    rule: "places",
    loads: ["refused"],
    setUps: ["four shards"],
    cost: { runs: 3.9 },
    reason: "The scripts of one connection share a batch, and run again after a refusal has stopped it.",
  },
  {
    rule: "crowds",
    loads: ["refused"],
    setUps: WITHOUT_FEATURES,
    cost: { waits: 9.5 },
    reason: "A refusal waits for no sync. These waits are processor time, because each refused script runs by itself.",
  },
  {
    rule: "crowds",
    loads: ["sign-up with a guard key"],
    setUps: ["plain"],
    cost: { waits: 14 },
    reason: "Without a login the node shares its turns among the three buckets, so a crowd's requests take many turns.",
  },
  {
    rule: "crowds",
    loads: ["transaction on one key"],
    setUps: ["four shards"],
    cost: { waits: 1_000 },
    reason: "A commit over shards holds the key through its syncs, so each waits for a commit of every other client.",
  },
  {
    rule: "set-ups",
    loads: ["transaction on one key"],
    setUps: ["a unique index"],
    cost: { waits: 36 },
    reason: "The index may refuse a commit, so the next transaction waits for its result before it reads the key.",
  },
  {
    rule: "crowds",
    loads: ["update of one key"],
    setUps: WITHOUT_FEATURES,
    cost: { waits: 570, runs: 21, bytes: 4_800 },
    reason: "Only one update of a key wins in each commit. The others log a condition that fails, pause and repeat.",
  },
];

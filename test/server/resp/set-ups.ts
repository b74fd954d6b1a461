/** The set-ups in which pipelines share their commits, on three simulated nodes. */
import { defaultShards } from "../../../src/node/resource-plan.ts";
import { type SimulatedPeer, SimulatedPorts } from "./simulated-ports.ts";

export interface SetUp {
  readonly bucket?: string;
  readonly isSpread?: true;
  /** A single node has chosen its shards for so many cores, and its buckets are created without a placement. */
  readonly cores?: number;
  readonly events?: string;
  readonly schema?: string;
  readonly unique?: string;
  readonly isTracking?: true;
}

/** It refuses only objects with the field `bad`, and values that are no JSON. */
const SCHEMA = '{"properties":{"bad":false}}';

export const SET_UPS: Record<string, SetUp> = {
  plain: {},
  changes: { bucket: "CHANGES 1h" },
  history: { bucket: "HISTORY 1h" },
  notifications: { events: "KA" },
  "a byte quota": { bucket: "QUOTA 1GiB" },
  "a distant maxmemory": { bucket: "MAXMEMORY 4GiB MAXMEMORY-POLICY noeviction" },
  "a schema": { schema: SCHEMA },
  "a unique index": { unique: "id" },
  tracking: { isTracking: true },
  "four shards": { isSpread: true },
  "four shards with notifications": { isSpread: true, events: "KA" },
  "four shards with a quota and a schema": { isSpread: true, bucket: "QUOTA 1GiB", schema: SCHEMA },
  "four shards with history and changes": { isSpread: true, bucket: "HISTORY 1h CHANGES 1h" },
};

export const PLACES = ["a leader", "a follower"] as const;

export class SetUpCluster extends SimulatedPorts {
  readonly #setUp: SetUp;

  constructor(setUp: SetUp, shape = {}) {
    const { cores, isSpread, events = "" } = setUp;
    const shardCount = cores ? defaultShards({ cores, memory: null }, 0) : isSpread ? 4 : 1;
    const defaults = cores && { hasShardsFromCores: true, syncsAllPins: false };
    super(cores ? 1 : 3, shardCount, { notifyKeyspaceEvents: events }, { ...defaults, ...shape });
    this.#setUp = setUp;
  }

  createBucket(name: string, more = ""): void {
    const { bucket = "", isSpread, cores, schema, unique } = this.#setUp;
    const placement = cores ? "" : `PLACEMENT ${isSpread ? "spread" : "single"}`;
    const words = `BUCKET CREATE ${name} ${placement} ${bucket} ${more}`;
    const commands = [words.replace(/ +/g, " ").trim(), ...(schema ? [`BUCKET SCHEMA ADD ${name} ${schema}`] : [])];
    const replies = this.connect("n1").pipeline(...commands);
    if (replies.some((reply) => reply !== "OK" && reply !== "1")) throw new Error(replies.join());
    if (unique !== undefined) this.createUniqueIndex(name, unique);
    this.settle(200);
  }

  /** The leader of shard 0, or one of its followers. */
  nodeAt(place: (typeof PLACES)[number]): string {
    const leader = this.leaderOf(0);
    return place === "a leader" ? leader : this.running.find(({ name }) => name !== leader).name;
  }

  client(place: (typeof PLACES)[number], bucket: string): SimulatedPeer {
    const peer = this.connect(this.nodeAt(place));
    peer.ask(`USE ${bucket}`, ...(this.#setUp.isTracking ? ["CLIENT TRACKING ON"] : []));
    return peer;
  }
}

/**
 * Brings changes of the catalog to a node that cannot reach the leader of shard 0, but reaches another member.
 *
 * Users, roles, token keys, revocations and cluster settings have versions, which every node's report names. A node
 * that stays behind a peer copies that peer's view. This needs no leader, and works over any number of nodes.
 *
 * The list of buckets has no version, so a peer that reaches the leader reads it on this node's behalf. Quorum buckets
 * also travel in the ring (modules/quorum/node/replica-links.ts). Main thread only.
 */
import { ByteReader } from "../core/bytes/byte-reader.ts";
import { ByteWriter } from "../core/bytes/byte-writer.ts";
import { caught, EnvelopeError } from "../core/errors.ts";
import { CATALOG_SHARD, type NodeId } from "../core/ids.ts";
import { type Done, errorResult } from "../record/result.ts";
import { decodeResult, encodeResult } from "../record/result-format.ts";
import { bytesOf, ignoringNil, mapOf } from "../record/shapes.ts";
import { CATALOG_COPY } from "../record/system/ring-format.ts";
import { BucketAdmin } from "./catalog/bucket-admin.ts";
import type { SystemAccess } from "./catalog/system-access.ts";
import type { NodeParts } from "./node-parts.ts";
import type { Tick } from "./subsystem.ts";
import { adoptCopy, copyOfCatalog } from "./catalog/catalog-copy.ts";

const COPY_TOPIC = "catalogCopy";
const READ_TOPIC = "catalogRead";
/** How often the versions are compared. A node that follows the leader catches up within this time by itself. */
const RELAY_MS = 250;

const KEY = bytesOf(0, 4096);
/** With a pattern it asks for the page behind the key, and otherwise for the key's value. */
const READ = ignoringNil(mapOf({}, { key: KEY, pattern: KEY }));
const NOT_RELAYED = errorResult("UNAVAILABLE", "no peer has read the catalog");

export class CatalogRelay {
  readonly #node: NodeParts;
  readonly #system: SystemAccess;
  readonly #buckets: BucketAdmin;
  #wasBehind = false;
  #isCopying = false;
  /** Each of these counts failures, so that the next question goes to another peer. */
  #copyTurn = 0;
  #readTurn = 0;

  constructor(node: NodeParts, system: SystemAccess) {
    this.#node = node;
    this.#system = system;
    this.#buckets = new BucketAdmin(node.catalog, {
      get shardCount() {
        return system.shardCount;
      },
      command: (...command) => system.command(...command),
      awaitSwitch: () => false,
      get: (_, key, done) => this.#read(key, null, done),
      page: (_, after, pattern, done) => this.#read(after, pattern, done),
    });
    node.questions.serve(COPY_TOPIC, () => copyOfCatalog(node.records));
    node.questions.serveLater(READ_TOPIC, (read, answer) => this.#serveRead(read, answer));
  }

  /** Copies the catalog from a peer that has a newer one. */
  tick({ isDue }: Tick): void {
    if (!isDue(RELAY_MS)) return;
    const { health, records, questions } = this.#node;
    health.tellCatalog(records.access.version, records.settings.record.revision);
    const ahead = health.peersWithNewerCatalog;
    const staysBehind = this.#wasBehind && ahead.length > 0;
    this.#wasBehind = ahead.length > 0;
    if (!staysBehind || this.#isCopying) return;
    this.#isCopying = true;
    questions.ask(ahead[this.#copyTurn % ahead.length]!, COPY_TOPIC, null, ({ report }) => {
      this.#isCopying = false;
      const copy = CATALOG_COPY(report);
      if (copy === undefined) this.#copyTurn += 1;
      else adoptCopy(records, copy);
    });
  }

  /** Called once a second. */
  tickBuckets(): void {
    if (!this.#reachesLeader) this.#buckets.tickCopy(this.#node.environment.clock);
  }

  get #reachesLeader(): boolean {
    return this.#node.health.groupOf(CATALOG_SHARD).readable;
  }

  #read(key: Uint8Array | null, pattern: Uint8Array | null, done: Done): void {
    const { members, transport, questions } = this.#node;
    const peers: NodeId[] = members.list().flatMap(({ id }) => (transport.connected(id) ? [id] : []));
    if (peers.length === 0) return done(NOT_RELAYED);
    const turn = this.#readTurn;
    questions.ask(peers[turn % peers.length]!, READ_TOPIC, { key, pattern }, ({ report }) => {
      // Once the leader is back, this answer may be older than the changes that the node has applied.
      if (!(report instanceof Uint8Array) || this.#reachesLeader) {
        this.#readTurn = turn + 1;
        return done(NOT_RELAYED);
      }
      const result = caught(() => decodeResult(new ByteReader("PROTOCOL", "a relayed read").over(report)));
      done(result instanceof EnvelopeError ? NOT_RELAYED : result);
    });
  }

  #serveRead(read: unknown, answer: (result: Uint8Array | null) => void): void {
    const { key = null, pattern = null } = READ(read) ?? {};
    const done: Done = (result) => {
      if (result.kind === "error") return answer(null);
      const writer = new ByteWriter();
      encodeResult(result, writer);
      answer(writer.written());
    };
    if (!this.#reachesLeader) answer(null);
    else if (pattern !== null) this.#system.page(CATALOG_SHARD, key, pattern, done);
    else if (key !== null) this.#system.get(CATALOG_SHARD, key, done);
    else answer(null);
  }
}

/**
 * A client that empties, drops and recreates a quorum bucket of its own, between puts and gets at QUORUM. Each key is
 * written once. It must hold that
 *
 *   - after a confirmed FLUSHDB or DROP, no node shows an earlier key, or acknowledges a write to the former bucket
 *   - a key is shown as long as its bucket keeps its id, unless nodes were lost
 *
 * Each reset also changes the epoch of the ring under the other clients (quorum-clients.ts).
 */
import { waiterOf } from "../../cluster/api/request.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { readStamped, type Request, resolveWith, write, writing } from "../requests.ts";
import type { SimNode } from "../sim-node.ts";
import type { Task, Tasks } from "../tasks.ts";

const BUCKET = "quorum-resets";
const READ_KEYS = 4;
// biome-ignore format: a table
const STEPS = [[5, "put"], [6, "get"], [1, "flush"], [1, "drop"]] as const;

interface WrittenKey {
  readonly key: string;
  readonly bucketId: number;
}

export class QuorumResets {
  readonly #tasks: Tasks;
  readonly #nodes: readonly SimNode[];
  readonly #written: WrittenKey[] = [];
  /** All nodes have confirmed the end of the buckets up to this id. */
  #retiredId = 0;

  constructor(tasks: Tasks, nodes: readonly SimNode[]) {
    this.#tasks = tasks;
    this.#nodes = nodes;
  }

  *work(): Task {
    for (let count = 0; !this.#tasks.isClosing; count++) {
      const step = this.#tasks.random.weighted<(typeof STEPS)[number][1]>(STEPS);
      yield (node, waiter, tag, ordering) => {
        const { id } = node.buckets.ref(BUCKET);
        if (id === 0) return resolveWith(node.buckets.create(BUCKET, { consistency: "quorum" }), waiter, tag);
        const request = step === "put" ? this.#put(`k${count}`) : step === "get" ? this.#get() : this.#reset(step, id);
        request(node, waiter, tag, ordering);
      };
    }
  }

  #put(key: string): Request {
    const retiredId = this.#retiredId;
    return observed(write(BUCKET, writing(CommandType.put, utf8(key), utf8(key))), (result, bucketId) => {
      if (result.kind !== "ok" || bucketId === null) return;
      if (bucketId <= retiredId) this.#report(key, `was acknowledged in the retired bucket ${bucketId}`);
      this.#written.push({ key, bucketId });
    });
  }

  #get(): Request {
    const written = this.#tasks.random.pickIfAny(this.#written.slice(-READ_KEYS));
    if (written === undefined) return readStamped(BUCKET, utf8("absent"));
    const isRetired = written.bucketId <= this.#retiredId;
    return observed(readStamped(BUCKET, utf8(written.key)), (result, bucketId) => {
      if (result.kind === "stamped" && isRetired) this.#report(written.key, "is shown after a confirmed reset");
      const isExcused = this.#nodes.some((node) => node.hasLostData);
      if (result.kind === "nil" && bucketId === written.bucketId && !isExcused) this.#report(written.key, "is lost");
    });
  }

  #reset(step: "flush" | "drop", id: number): Request {
    const isConfirmed = step === "flush" || this.#tasks.random.chance(0.5);
    const request: Request = ({ buckets }, waiter, tag) =>
      step === "flush"
        ? resolveWith(buckets.renew(BUCKET), waiter, tag)
        : resolveWith(buckets.drop(BUCKET, { isConfirmed }), waiter, tag);
    return observed(request, (result) => {
      if (result.kind === "error") return;
      this.#tasks.work["quorum resets"] += 1;
      if (isConfirmed) this.#retiredId = Math.max(this.#retiredId, id);
    });
  }

  #report(key: string, what: string): void {
    this.#tasks.violations.push(`${BUCKET}/${key} ${what}`);
  }
}

/** `see` also gets an answer that comes late. The bucket's id is null if it has changed during the request. */
function observed(request: Request, see: (result: Result, bucketId: number | null) => void): Request {
  return (node, waiter, tag, ordering) => {
    const { id } = node.buckets.ref(BUCKET);
    const answered = waiterOf((result) => {
      see(result, node.buckets.ref(BUCKET).id === id ? id : null);
      waiter.resolve(tag, result);
    });
    request(node, answered, 0, ordering);
  };
}

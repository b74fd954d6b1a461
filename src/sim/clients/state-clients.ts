/**
 * Clients that put, delete and expire the keys of a state bucket, and may empty it, while another asks for proofs. A
 * proof must show the outcome of a write that no acknowledged write had replaced when the proof was asked for. The
 * verifier rejects a key that had expired by the time of its head.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import { isError } from "../../record/result.ts";
import { brief } from "../checks/key-model.ts";
import { atNode, type Request, transact, working, write, writing } from "../requests.ts";
import type { Task } from "../tasks.ts";
import { type Auditor, PLAIN_BUCKET } from "./auditor.ts";

const STATE = "state";
const SETTINGS = { integrity: "state" } as const;
const KEY_COUNT = 24;
const PADDING_BYTES_MAX = 1500;
const LIFE_MS_MAX = 300;

interface Change {
  /** Null: the bucket is emptied. */
  readonly key: string | null;
  /** Null: the key is deleted. */
  readonly value: string | null;
  readonly expires: boolean;
  readonly sentAt: number;
  /** Infinity while the outcome is unknown. */
  acknowledgedAt: number;
}

export class StateClients {
  readonly #auditor: Auditor;
  /** An emptying with an unknown outcome weakens the check for the rest of the run, so most runs have none. */
  readonly #emptyingChance: number;
  readonly #changes: Change[] = [{ key: null, value: null, expires: false, sentAt: 0, acknowledgedAt: 0 }];

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
    this.#emptyingChance = auditor.tasks.random.chance(0.3) ? 0.03 : 0;
  }

  tasks(): readonly Task[] {
    return [this.#write(), this.#write(), this.#audit()];
  }

  *#write(): Task {
    const { tasks } = this.#auditor;
    const { random } = tasks;
    yield* this.#auditor.create(STATE, SETTINGS);
    while (!tasks.isClosing) {
      const sentAt = this.#auditor.tick();
      const key = random.chance(this.#emptyingChance) ? null : `s${random.below(KEY_COUNT)}`;
      const value = key === null || random.chance(0.25) ? null : `v${sentAt}`.padEnd(random.below(PADDING_BYTES_MAX));
      const change = { key, value, expires: value !== null && random.chance(0.2), sentAt, acknowledgedAt: Infinity };
      this.#changes.push(change);
      if ((yield this.#requestOf(change)).kind !== "error") change.acknowledgedAt = this.#auditor.tick();
    }
  }

  #requestOf({ key, value, expires }: Change): Request {
    if (key === null) return working((node) => node.buckets.renew(STATE));
    const { random } = this.#auditor.tasks;
    return atNode((node) => {
      const expiryMs = expires ? node.wallMs() + random.between(1, LIFE_MS_MAX) : 0;
      const operation = writing(
        value === null ? CommandType.delete : CommandType.put,
        utf8(key),
        utf8(value ?? ""),
        expiryMs,
      );
      if (random.chance(0.8)) return write(STATE, operation);
      return transact(STATE, { conditions: [], operations: [operation, { ...operation, bucket: PLAIN_BUCKET }] });
    });
  }

  *#audit(): Task {
    const auditor = this.#auditor;
    const { random } = auditor.tasks;
    yield* auditor.create(STATE, SETTINGS);
    while (!auditor.tasks.isClosing) {
      if (random.chance(0.2)) yield* auditor.compareRoots(STATE);
      else yield* this.#prove(random.chance(0.5) ? this.#changes.at(-2)?.key : `s${random.below(KEY_COUNT)}`);
    }
    while (!(yield* auditor.compareRoots(STATE)));
  }

  *#prove(key: string | null = null): Task {
    const askedAt = this.#auditor.tick();
    const proof = yield* this.#auditor.prove(STATE, key);
    if (isError(proof) || !("expiryMs" in proof)) return;
    this.#auditor.tasks.work["state proofs"] += 1;
    const value = proof.value === null ? null : text(Uint8Array.fromBase64(proof.value));
    const isShown = (change: Change): boolean =>
      change.expires ? value === null || (change.value === value && proof.expiryMs > 0) : change.value === value;
    if (this.#possibleChanges(key, askedAt).some(isShown)) return;
    this.#auditor.tasks.violations.push(`a proof shows ${key} as ${brief(value ?? "absent")}, which is outdated`);
  }

  /** A write during an emptying replaces nothing for certain, because it may have gone to the bucket's old id. */
  #possibleChanges(key: string | null, askedAt: number): readonly Change[] {
    const changes = this.#changes.filter((one) => one.key === key || one.key === null);
    const isDuringEmptying = ({ sentAt, acknowledgedAt }: Change): boolean =>
      changes.some((one) => one.key === null && one.sentAt < acknowledgedAt && sentAt < one.acknowledgedAt);
    const last = changes.findLast(
      (one) => one.acknowledgedAt < askedAt && (one.key === null || !isDuringEmptying(one)),
    );
    return changes.filter(({ acknowledgedAt }) => acknowledgedAt >= last!.sentAt);
  }
}

/** How a client's command on many keys takes turns with other clients, by the shares of turn-shares.ts. Main thread only. */
import type { Waiter } from "../../cluster/coordinator.ts";
import { Feature } from "../../cluster/features.ts";
import type { Result } from "../../record/result.ts";
import { TRANSACTION_KEYS_MAX, type TransactionOperation } from "../../record/transaction-format.ts";
import type { ConnectedClient, Portions } from "../command-client.ts";
import { ARGUMENTS_AT_ONCE } from "../commands/kit/gather.ts";

/** Microseconds for a key of a later portion; those of the first one are charged with the command. */
const KEY_COST = 1;

export class ClientPortions implements Portions {
  readonly areWhole: boolean;
  readonly #client: ConnectedClient;

  constructor(client: ConnectedClient) {
    this.#client = client;
    this.areWhole = client.transactions.isGathering;
  }

  get areShared(): boolean {
    return this.#client.share.shares.isContended;
  }

  together(count: number, operationAt: (place: number) => TransactionOperation, waiter: Waiter): boolean {
    const { coordinator, session } = this.#client;
    if (
      this.areWhole ||
      this.#client.transactions.open !== null ||
      count === 1 ||
      count > TRANSACTION_KEYS_MAX ||
      !this.#client.isAgreed(Feature.twoPhaseCommit)
    )
      return false;
    const operations = [operationAt(0)];
    // A transaction reads at the leaders, which these modes ask to avoid.
    if (operations[0]!.kind === "read" && (session.read.mode === "follower" || session.read.mode === "stale"))
      return false;
    for (let place = 1; place < count; place++) operations.push(operationAt(place));
    if (count > ARGUMENTS_AT_ONCE) this.charge(count * KEY_COST);
    const resolve = (_: number, result: Result): void => {
      for (let place = 0; place < count; place++)
        waiter.resolve(place, result.kind === "results" ? result.results[place]! : result);
    };
    coordinator.transact(
      session.ordering,
      session.bucket,
      { conditions: [], operations, isBulk: true },
      { resolve },
      0,
    );
    return true;
  }

  charge(micros: number): void {
    this.#client.share.worked(micros);
  }

  noteValue(byteCount: number): void {
    this.#client.share.found(byteCount);
  }

  later(next: () => number): void {
    const { shares, tenant } = this.#client.share;
    shares.wait(tenant, { takeTurn: () => this.#takeTurn(next) });
  }

  #takeTurn(next: () => number): void {
    const client = this.#client;
    if (client.isGone) return;
    if (client.coordinator.congested) return client.coordinator.onRelief(() => this.#takeTurn(next));
    this.charge(next() * KEY_COST);
  }
}

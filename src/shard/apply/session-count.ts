/**
 * An upper bound of the open sessions in a shard, so that opening one need not count them. The exact number decides, as on every
 * replica. So they are counted when the bound reaches the limit, and at the first opening after a start. Shard thread.
 */
export class SessionCount {
  /** At least the number of open sessions; those that expired since the last count are included. */
  atMost = Number.POSITIVE_INFINITY;
  /** Until this time the number is exact, because none expires. */
  exactUntilMs = 0;

  /** `isNew`: it was not open before. */
  opened(isNew: boolean, expiryMs: number): void {
    if (isNew) this.atMost += 1;
    this.exactUntilMs = Math.min(this.exactUntilMs, expiryMs);
  }

  closed(): void {
    this.atMost -= 1;
  }

  /** `firstExpiryMs`: when the first one expires. */
  counted(count: number, firstExpiryMs: number): void {
    this.atMost = count;
    this.exactUntilMs = firstExpiryMs;
  }
}

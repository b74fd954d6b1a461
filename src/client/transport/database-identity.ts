/**
 * Keeps a client with the database at the addresses of its settings. The addresses that nodes announce may lead to
 * another one, for example if the client has come through a tunnel.
 *
 * The id changes only when no given address is connected with it, as after a test has created its database anew. A node
 * without an id matches any. The drivers have the same rule.
 */

const FOREIGN =
  "the node belongs to another database than the given addresses; check the addresses that the nodes announce";

/** A channel, from the start of its opening. */
export interface Link {
  /** Whether the settings name its address. */
  readonly isGiven: boolean;
  close(reason: string): void;
}

export class DatabaseIdentity {
  #id: string | undefined;
  /** The ids that the nodes of open links have reported. */
  readonly #reports = new Map<Link, string>();

  /** Takes the id that a node reports, and closes all links to other databases. Returns whether this one stays. */
  admits(link: Link, id: string | undefined): boolean {
    if (id === undefined) return true;
    this.#reports.set(link, id);
    const isConfirmed = [...this.#reports].some(([{ isGiven }, reported]) => isGiven && reported === this.#id);
    if (link.isGiven && !isConfirmed) this.#id = id;
    if (this.#id === undefined) return true;
    for (const [other, reported] of this.#reports) if (reported !== this.#id) other.close(FOREIGN);
    return id === this.#id;
  }

  forget(link: Link): void {
    this.#reports.delete(link);
  }
}

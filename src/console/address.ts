/** The page and its parameters are in the fragment of the address (`#/keys?bucket=users`), so every view has a link. */
import { useEffect, useState } from "preact/hooks";
import type { Session } from "./api.ts";
import type { Live } from "./live.ts";

type FindParameter =
  | "search"
  | "where"
  | "orderBy"
  | "countBy"
  | "index"
  | "reverse"
  | "scan"
  | "rows"
  | "page"
  | "after"
  | "before";
type Parameter = "bucket" | "prefix" | "key" | "queue" | "state" | "shard" | "node" | FindParameter;

export type Query = Readonly<Partial<Record<Parameter, string | undefined>>>;

interface Address {
  readonly page: string;
  readonly query: Query;
}

export interface PageProps {
  readonly live: Live;
  readonly query: Query;
  readonly session: Session;
}

export function link(page: string, query: Query = {}): string {
  const search = new URLSearchParams(
    Object.entries(query).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );
  return `#/${page}${search.size === 0 ? "" : `?${search}`}`;
}

export function go(page: string, query: Query): void {
  location.hash = link(page, query);
}

/**
 * The bucket of the address, or else the last one that an address in this tab has named. That one counts only if it is
 * among `names`, because it may have been dropped, belong to another user, or not fit the page.
 */
export function chosenBucket(query: Query, names: readonly string[]): string | undefined {
  return query.bucket ?? names.find((name) => name === sessionStorage.getItem("bucket"));
}

export function useAddress(): Address {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => {
      const { bucket } = addressIn(location.hash).query;
      if (bucket !== undefined) sessionStorage.setItem("bucket", bucket);
      setHash(location.hash);
    };
    follow();
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return addressIn(hash);
}

function addressIn(hash: string): Address {
  const [, page, search] = /^#\/([^?]*)(.*)/.exec(hash) ?? [];
  return { page: page || "cluster", query: Object.fromEntries(new URLSearchParams(search)) };
}

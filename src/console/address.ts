/** The page and its parameters are in the fragment of the address (`#/keys?bucket=users`), so every view has a link. */
import { useEffect, useState } from "preact/hooks";
import type { Live } from "./live.ts";

export type Query = Readonly<Partial<Record<"bucket" | "prefix" | "key" | "shard" | "node", string | undefined>>>;

export interface PageProps {
  readonly live: Live;
  readonly query: Query;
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

export function useAddress(): { readonly page: string; readonly query: Query } {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    follow();
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  const [, page, search] = /^#\/([^?]*)(.*)/.exec(hash) ?? [];
  return { page: page || "cluster", query: Object.fromEntries(new URLSearchParams(search)) };
}

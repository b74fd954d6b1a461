/** The request for one page of a query. */
import { bucketPath, request, textOfAnswer } from "./api.ts";

export type Entry = Readonly<Partial<Record<"key" | "keyBase64" | "value", string>>>;

export interface Found {
  readonly entries: readonly Entry[];
  readonly cursor: string | null;
  readonly previous: string | null;
  readonly index: string | null;
}

/** `where` is JSON as it was typed, so that long numbers keep their digits. */
export async function find(bucket: string, where: string, options: object, timeoutMs?: number): Promise<Found> {
  const path = `${bucketPath(bucket)}/find${timeoutMs === undefined ? "" : `?timeoutMs=${timeoutMs}`}`;
  const body = `{"where":${where},${JSON.stringify(options).slice(1)}`;
  const headers = { "content-type": "application/json" };
  return JSON.parse(textOfAnswer(await request("POST", path, { body, headers })));
}

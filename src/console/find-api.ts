/** The requests for one page of a query, and for its plans. */
import { bucketPath, request, textOfAnswer } from "./api.ts";

export type Entry = Readonly<Partial<Record<"key" | "keyBase64" | "value", string>>>;

export interface Found {
  readonly entries: readonly Entry[];
  readonly cursor: string | null;
  readonly previous: string | null;
  readonly index: string | null;
}

export function find(bucket: string, where: string, options: object, timeoutMs?: number): Promise<Found> {
  return ask(`${bucketPath(bucket)}/find${timeoutMs === undefined ? "" : `?timeoutMs=${timeoutMs}`}`, where, options);
}

export function explain(bucket: string, where: string, options: object): Promise<{ readonly plans: string }> {
  return ask(`${bucketPath(bucket)}/explain`, where, options);
}

/** `where` is JSON as it was typed, so that long numbers keep their digits. */
async function ask<Answer>(path: string, where: string, options: object): Promise<Answer> {
  const body = `{"where":${where},${JSON.stringify(options).slice(1)}`;
  const headers = { "content-type": "application/json" };
  return JSON.parse(textOfAnswer(await request("POST", path, { body, headers })));
}

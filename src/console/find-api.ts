/** The requests for one page of a query, for its counts, and for its plans. */
import { JSON_TOKEN } from "../core/text/shown-bytes.ts";
import { bucketPath, request, textOfAnswer } from "./api.ts";

export type Entry = Readonly<Partial<Record<"key" | "keyBase64" | "value", string>>>;

export interface Found {
  readonly entries: readonly Entry[];
  readonly cursor: string | null;
  readonly previous: string | null;
  readonly index: string | null;
}

export interface Group {
  readonly json: string;
  readonly count: number;
}

export function find(bucket: string, where: string, options: object, timeoutMs?: number): Promise<Found> {
  return ask(`${bucketPath(bucket)}/find${timeoutMs === undefined ? "" : `?timeoutMs=${timeoutMs}`}`, where, options);
}

export function explain(bucket: string, where: string, options: object): Promise<{ readonly plans: string }> {
  return ask(`${bucketPath(bucket)}/explain`, where, options);
}

export async function countMatches(bucket: string, where: string, options: object): Promise<number> {
  return (await ask<{ count: number }>(`${bucketPath(bucket)}/count`, where, options)).count;
}

/** The most frequent values of a field, as JSON with all their digits, and their counts. */
export async function countGroups(
  bucket: string,
  where: string,
  options: object,
  part: { by: string; top: number },
): Promise<Group[]> {
  const answer = await askText(`${bucketPath(bucket)}/totals`, where, {
    ...options,
    parts: { counts: { count: true, ...part } },
  });
  const tokens: readonly string[] = answer.match(JSON_TOKEN) ?? [];
  const values = tokens.filter((_, at) => tokens[at - 2] === '"value"' && tokens[at - 1] === ":");
  const { groups } = JSON.parse(answer).parts.counts;
  return values.map((json, at) => ({ json, count: groups[at].result }));
}

async function ask<Answer>(path: string, where: string, options: object): Promise<Answer> {
  return JSON.parse(await askText(path, where, options));
}

/** `where` is JSON as it was typed, so that long numbers keep their digits. */
async function askText(path: string, where: string, options: object): Promise<string> {
  const body = `{"where":${where},${JSON.stringify(options).slice(1)}`;
  const headers = { "content-type": "application/json" };
  return textOfAnswer(await request("POST", path, { body, headers }));
}

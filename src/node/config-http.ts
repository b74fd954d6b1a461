/** The settings that say which host names and web pages may use the HTTP port. */
import { z } from "zod";

export const HTTP_SHAPE = {
  httpHosts: list((host) => /^(?:\*|(?:\*\.)?[a-z0-9._-]+)$/.test(host), "db.example.com,*.example.org").describe(
    "further host names under which the HTTP port serves data; *: any, if there are users (default: none)",
  ),
  httpCorsOrigins: list(isOrigin, "https://app.example.com,http://localhost:3000").describe(
    "origins of web pages that may call the HTTP port; *: any, if there are users (default: none)",
  ),
} as const;

export function itemsOf(setting: string): string[] {
  return setting
    .toLowerCase()
    .split(/[\s,]+/)
    .filter((item) => item !== "");
}

/** Text with commas. A settings file may have an array instead. */
function list(isItem: (item: string) => boolean, example: string) {
  const error = `must be a list like ${example}`;
  const text = z.string(error).refine((given) => itemsOf(given).every(isItem), { error });
  return z.preprocess((given) => (Array.isArray(given) ? given.join(",") : given), text).default("");
}

function isOrigin(origin: string): boolean {
  return origin === "*" || (!origin.includes("*") && URL.parse(origin)?.origin === origin);
}

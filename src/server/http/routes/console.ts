/**
 * The files of the web console, and the hottest keys of a bucket. The files are loaded at the first request.
 * They contain no data, so they need no login.
 */
import { hotKeys } from "../../admin/buckets.ts";
import { z } from "zod";
import { HttpError, HttpReply } from "../http-reply.ts";
import { type Route, route } from "../route.ts";
import { COMMAND_LINE_ROUTES } from "./command-line.ts";

const PAGE = "index.html";
const POLICY = "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const HIDDEN = { summary: "The web console", access: "public", isHidden: true } as const;

const KEY_USE = z.object({
  bucket: z.string(),
  windowMs: z.int().describe("The time that the report covers, up to a minute."),
  operations: z.int(),
  distinctKeys: z.int().describe("Estimated number of different keys in these operations."),
  hottest: z.array(
    z.object({ key: z.string().describe("With escapes."), isCut: z.boolean(), reads: z.int(), writes: z.int() }),
  ),
  missingNodes: z.array(z.string()),
});

/** Relative, for a node below a path of a proxy. */
const toConsole = (): HttpReply => new HttpReply(302, { location: "console/" });
const compressed = new Map<string, Uint8Array>();

export const CONSOLE_ROUTES: readonly Route[] = [
  route("getRoot", "GET /", { ...HIDDEN, handle: ({ headers }) => rootReply(String(headers.accept)) }),
  route("getConsole", "GET /console", { ...HIDDEN, handle: toConsole }),
  route("getConsoleFile", "GET /console/{file*}", {
    ...HIDDEN,
    handle: ({ params, headers }) => fileReply(params.file || PAGE, String(headers["accept-encoding"])),
  }),
  ...COMMAND_LINE_ROUTES,
  route("getHotKeys", "GET /v1/buckets/{bucket}/hot-keys", {
    summary: "The hottest keys and the number of distinct keys in use; the first request starts the counting",
    access: "login",
    reply: KEY_USE,
    handle: async ({ params, caller }) => KEY_USE.parse(await caller.admin(hotKeys, params.bucket)),
  }),
];

/** Only a browser is redirected. Programs get the error for a path without a route. */
function rootReply(accepted: string): HttpReply {
  if (accepted.includes("text/html")) return toConsole();
  throw new HttpError(
    404,
    "INVALID_ARGUMENT",
    "no such route; the console is at /console/, the REST interface under /v1",
  );
}

async function fileReply(name: string, encodings: string): Promise<HttpReply> {
  const { CONSOLE_FILES } = await import("./console-files.ts");
  const file = CONSOLE_FILES.find((one) => one.name === name);
  if (file === undefined) throw new HttpError(404, "INVALID_ARGUMENT", "the console has no such file");
  const headers = {
    "content-type": file.type,
    "content-security-policy": POLICY,
    "cache-control": file.hasHashInName ? "max-age=31536000, immutable" : "no-cache",
    "referrer-policy": "same-origin",
    vary: "accept-encoding",
  };
  if (!/\bgzip\b(?!\s*;\s*q=0(?!\.\d*[1-9]))/.test(encodings)) return new HttpReply(200, headers, file.text);
  if (!compressed.has(name)) compressed.set(name, Bun.gzipSync(file.text));
  return new HttpReply(200, { ...headers, "content-encoding": "gzip" }, compressed.get(name));
}

/**
 * The version is stated in package.json. `bun packaging/version.ts` writes it into the files that are installed without
 * package.json, and the layout test fails while one of them differs.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import packageJson from "../package.json" with { type: "json" };

/** Each file with the text before its version. */
const COPIES: Readonly<Record<string, string>> = {
  "src/client/transport/socket-channel.ts": 'CLIENT_VERSION = "',
  "sdk/go/conn.go": 'driverVersion += "',
  "sdk/python/pyproject.toml": '\nversion = "',
  "sdk/python/src/envelopedb/aio/_connection.py": '\n_VERSION = "',
  "sdk/rust/Cargo.toml": '\nversion = "',
  "sdk/rust/Cargo.lock": '"envelopedb"\nversion = "',
  "bench/ports/rust-driver/Cargo.lock": '"envelopedb"\nversion = "',
  "deploy/docker/Dockerfile": "-t envelopedb:",
  "deploy/kubernetes/envelopedb.yaml": "image: envelopedb:",
};

/** The files with another version, and the text that each should have. */
export function outdatedCopies(): { readonly path: string; readonly text: string }[] {
  return Object.entries(COPIES).flatMap(([name, before]) => {
    const path = join(import.meta.dir, "..", name);
    const present = readFileSync(path, "utf8");
    const place = new RegExp(`(?<=${before})\\d[\\w.-]*`);
    if (!place.test(present)) throw new Error(`${name} has no version`);
    const text = present.replace(place, packageJson.version);
    return text === present ? [] : [{ path, text }];
  });
}

if (import.meta.main) for (const { path, text } of outdatedCopies()) writeFileSync(path, text);

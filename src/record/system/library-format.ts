/**
 * The libraries of functions. All of them are one entry of the catalog, so every change is atomic.
 *
 *   key functions            the payload of FUNCTION DUMP (rdb/value-format.ts); absent without libraries
 *   key functions-hash       `librariesHash` of that payload, by which a node checks its copy
 *   command changeLibraries  key: the hash of the payload that it replaces; value: the new payload, or nothing
 *
 * Any thread.
 */
export const LIBRARIES_KEY = "functions";
export const LIBRARIES_HASH_KEY = "functions-hash";
export const LIBRARIES_BYTES_MAX = 1024 * 1024;

export function librariesHash(payload: Uint8Array | null): string {
  return Bun.SHA256.hash(payload ?? "", "hex");
}

/** The types of keys besides strings, by the names of Redis's TYPE. The order is persisted. Any thread. */
export const COLLECTION_TYPES = ["hash", "list", "set", "zset", "stream"] as const;
export type CollectionType = (typeof COLLECTION_TYPES)[number];

/** The entry or change of a string has no such field. */
export function withKeyType<Entry extends object>(
  entry: Entry,
  keyType: CollectionType | undefined,
): Entry & { readonly keyType?: CollectionType } {
  return keyType === undefined ? entry : { ...entry, keyType };
}

/** Formats keep the type of a key in these bits of a byte that has other uses. They are 0 for a string. */
export const TYPE_BITS = 0xe0;
const TYPE_SHIFT = 5;

export function typeBits(keyType: CollectionType | undefined): number {
  return keyType === undefined ? 0 : (COLLECTION_TYPES.indexOf(keyType) + 1) << TYPE_SHIFT;
}

export function keyTypeIn(byte: number): CollectionType | undefined {
  return byte >> TYPE_SHIFT === 0 ? undefined : COLLECTION_TYPES[(byte >> TYPE_SHIFT) - 1];
}

/** A key with its value and expiry, as import, export and restore move it, and the request that stores it. */

export interface KeyEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Milliseconds since 1970; 0: never. */
  readonly expiryMs: number;
  /** How much `expiryMs` may differ between two readings of a source that reports only the time left. */
  readonly expirySlackMs?: number;
}

/** An entry to store, or with a null value a key to delete. */
export type KeyWrite = Omit<KeyEntry, "value"> & { readonly value: Uint8Array | null };

/** SET in RESP. The expiry is absolute, so the request can be sent at any time. */
export function setRequest({ key, value, expiryMs }: KeyEntry): Uint8Array {
  const head = `*${expiryMs === 0 ? 3 : 5}\r\n$3\r\nSET\r\n$${key.length}\r\n`;
  const middle = `\r\n$${value.length}\r\n`;
  const tail = expiryMs === 0 ? "\r\n" : `\r\n$4\r\nPXAT\r\n$${String(expiryMs).length}\r\n${expiryMs}\r\n`;
  const request = Buffer.allocUnsafe(head.length + key.length + middle.length + value.length + tail.length);
  let offset = request.write(head, 0, "latin1");
  request.set(key, offset);
  offset += key.length + request.write(middle, offset + key.length, "latin1");
  request.set(value, offset);
  request.write(tail, offset + value.length, "latin1");
  return request;
}

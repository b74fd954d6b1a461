/** The interface of a codec, which codec.ts, structured-codec.ts and programs implement. Types only. */

export interface Codec<T> {
  /** The codec's name in error messages. */
  readonly name: string;
  encode(value: T): Uint8Array;
  /** `stored` may be a view of a larger buffer; parts of it that are returned must be copied. */
  decode(stored: Uint8Array): T;
}

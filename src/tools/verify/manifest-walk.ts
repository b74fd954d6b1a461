/**
 * Iterates over the frames of a manifest and continues after damage at the next complete frame. For the offline tools.
 * A start uses `manifest.ts`, which stops at the first break. Pure.
 */
import { decodeFrame, FRAME_ALIGNMENT, type Frame } from "../../engine/manifest-format.ts";
import type { FileNumber } from "../../core/ids.ts";

export type ManifestPart =
  | { readonly kind: "frame"; readonly offset: number; readonly frame: Frame }
  /** There is no complete frame at `offset`; `end` is the start of the next one, or the end of the file. */
  | { readonly kind: "break"; readonly offset: number; readonly end: number };

/** All frames of a manifest, and the gaps between them. */
export function walkManifest(bytes: Uint8Array, number: FileNumber): ManifestPart[] {
  const parts: ManifestPart[] = [];
  for (let offset = 0; offset < bytes.length; ) {
    const frame = decodeFrame(bytes, offset, number);
    if (frame !== null) {
      parts.push({ kind: "frame", offset, frame });
      offset = frame.end;
      continue;
    }
    let end = offset + FRAME_ALIGNMENT;
    while (end < bytes.length && decodeFrame(bytes, end, number) === null) end += FRAME_ALIGNMENT;
    parts.push({ kind: "break", offset, end: Math.min(end, bytes.length) });
    offset = end;
  }
  return parts;
}

/** Whether a later frame proves that this place had been synced: then the break is damage and not a torn tail. */
export function isProven(parts: readonly ManifestPart[], offset: number): boolean {
  return parts.some((part) => part.kind === "frame" && part.offset > offset && part.frame.syncedThrough > offset);
}

/**
 * The names of the log's files in a shard's directory. Other parts of the shard store files there with other
 * extensions. A name that ends in `.next` belongs to an incomplete file, which is ignored and removed at the start.
 */
const SEGMENT_NAME = /^(\d{8,})\.evp$/;
const HINT_NAME = /^(\d{8,})\.hint$/;
const UNFINISHED_NAME = /^\d{8,}\.(evp|hint)\.next$/;
const STEM_DIGITS = 8;

export interface LogFiles {
  /** Ids of the segments, ascending. */
  readonly segments: readonly number[];
  /** Ids that have a hint, ascending. */
  readonly hints: readonly number[];
  /** Names of incomplete files. */
  readonly unfinished: readonly string[];
}

export function segmentPath(directory: string, id: number): string {
  return `${directory}/${stem(id)}.evp`;
}

/** The name of a segment that no longer belongs to the log, but still holds values to which tables point. */
export function keptSegmentPath(directory: string, id: number): string {
  return `${directory}/${stem(id)}.kept.evp`;
}

export function hintPath(directory: string, id: number): string {
  return `${directory}/${stem(id)}.hint`;
}

/** The name of a file until it is complete. */
export function unfinishedPath(path: string): string {
  return `${path}.next`;
}

/** Sorts a directory's names, without the `obsolete` segments and their hints. */
export function sortLogFiles(names: readonly string[], obsolete: readonly number[] = []): LogFiles {
  return {
    segments: idsOf(names, SEGMENT_NAME).filter((id) => !obsolete.includes(id)),
    hints: idsOf(names, HINT_NAME).filter((id) => !obsolete.includes(id)),
    unfinished: names.filter((name) => UNFINISHED_NAME.test(name)),
  };
}

function stem(id: number): string {
  return String(id).padStart(STEM_DIGITS, "0");
}

function idsOf(names: readonly string[], pattern: RegExp): number[] {
  const ids: number[] = [];
  for (const name of names) {
    const match = pattern.exec(name);
    if (match?.[1] !== undefined) ids.push(Number(match[1]));
  }
  return ids.sort((a, b) => a - b);
}

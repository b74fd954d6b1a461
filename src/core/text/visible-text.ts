/**
 * Escapes characters that are invisible, look like a blank or change the direction of text. So two names that differ
 * look different, and a name cannot rearrange the line in which it is shown. Joiners stay where they shape visible
 * text: within an emoji, and after letters of scripts that join them.
 */

/** Controls, formats, ignorable characters, separators and all blanks but U+0020. */
const INVISIBLE = String.raw`[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}\u2800]|(?! )\p{Zs}`;
const SHAPING = [
  String.raw`(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\ufe0f?)[\u200d\ufe0f]`,
  String.raw`(?<=[0-9#*])\ufe0f(?=\u20e3)`,
  String.raw`(?<=(?!\p{sc=Latin}|\p{sc=Greek}|\p{sc=Cyrillic})[\p{L}\p{M}])[\u200c\u200d]`,
].join("|");
const ANYWHERE = new RegExp(`(${SHAPING})|${INVISIBLE}`, "gu");
/** The same, except line breaks and tabs. */
const IN_LINES = new RegExp(`(${SHAPING})|(?![\\n\\r\\t])(?:${INVISIBLE})`, "gu");
const BACKSLASH = /\\/g;

/** A name for display. A character is escaped as `\u{202e}`, a backslash as `\\`. */
export function visibleText(text: string): string {
  return escaped(text.replace(BACKSLASH, "\\\\"), ANYWHERE, codePoint);
}

/** Text of one or more lines that may contain names. */
export function visibleLines(text: string): string {
  return escaped(text, IN_LINES, codePoint);
}

/** Equivalent JSON without such characters. Line breaks in its strings are escaped already. */
export function visibleJson(json: string): string {
  const codeUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return escaped(json, IN_LINES, (letter) => letter.split("").map(codeUnit).join(""));
}

/** Replaces each such character by the result of `toEscape`. */
export function escapeInvisible(text: string, toEscape: (letter: string) => string): string {
  return escaped(text, ANYWHERE, toEscape);
}

function escaped(text: string, pattern: RegExp, toEscape: (letter: string) => string): string {
  return text.replace(pattern, (letter: string, shaping: string | undefined) => shaping ?? toEscape(letter));
}

function codePoint(letter: string): string {
  return `\\u{${letter.codePointAt(0)?.toString(16)}}`;
}

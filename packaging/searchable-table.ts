/**
 * Shows how src/indexing/searchable-table.json was derived from Unicode 17. It lists only what differs from
 * word-table.json. Stored entries depend on it, so it must never change.
 *
 *   bun packaging/searchable-table.ts > table.json
 */
import { plainCharacter } from "../src/indexing/search-words.ts";

const CODE_POINTS = 0x110000;
const HANGUL_SYLLABLE = /[\uac00-\ud7a3]/;
const KATAKANA = /[\u30a1-\u30f6\u30fd\u30fe]/;
const KATAKANA_OFFSET = 0x60;
/** Radicals look like the ideographs that they stand for, and text from PDF files often has them instead. */
const RADICAL = /[\u2e80-\u2fdf]/;
const NUKTA_CLASS = "\u093c";

/** The characters that become each text. searchable-text.ts explains the first three. */
// biome-ignore format: a table
const SPELLINGS: Readonly<Record<string, string>> = {
  "-": "'\"`´‘’”′\u02b9\u02ba\u02bb\u02bc\u02bd\u02be\u02bf-\u2010\u2012\u2013\u2212\u058a\u05be\u05f3\u05f4\u30a0",
  ".": ".·\u2027\u30fb\u0970",
  "+": "\u200b\u200c",
  // Arabic, Persian and Urdu keyboards have different forms of these letters.
  "\u0627": "\u0671", "\u064a": "\u0649\u06cc", "\u0643": "\u06a9", "\u0647": "\u0629\u06c1\u06c3\u06d5",
  // The final letters of Hebrew, and the ligatures of Yiddish.
  "\u05db": "\u05da", "\u05de": "\u05dd", "\u05e0": "\u05df", "\u05e4": "\u05e3", "\u05e6": "\u05e5",
  "\u05d5\u05d5": "\u05f0", "\u05d5\u05d9": "\u05f1", "\u05d9\u05d9": "\u05f2",
  // The candrabindu of Devanagari, the khanda ta of Bengali, and the chillus of Malayalam.
  "\u0902": "\u0901", "\u09a4\u09cd": "\u09ce", "\u0d23\u0d4d": "\u0d7a", "\u0d28\u0d4d": "\u0d7b",
  "\u0d30\u0d4d": "\u0d7c", "\u0d32\u0d4d": "\u0d7d", "\u0d33\u0d4d": "\u0d7e", "\u0d15\u0d4d": "\u0d7f",
  // The voicing marks of kana, typed as characters of their own.
  "\u3099": "\u309b", "\u309a": "\u309c",
};
const SPELLED = new Map(Object.entries(SPELLINGS).flatMap(([plain, all]) => [...all].map((one) => [one, plain])));

/** Keyboards permit any order of the vowels and tones of Thai and Lao, but Unicode sorts only some of them. */
const THAI_VOWELS = "\u0e31\u0e34\u0e35\u0e36\u0e37\u0eb1\u0eb4\u0eb5\u0eb6\u0eb7\u0ebb";
const THAI_LAST = "\u0e4c\u0e4d\u0ecc\u0ecd";

const ALL = Array.from({ length: CODE_POINTS }, (_, code) => String.fromCodePoint(code));
const isMark = (character: string): boolean => /\p{M}/u.test(character);
const isAfter = (mark: string, other: string): boolean => (mark + other).normalize("NFD") !== mark + other;
const compareMarks = (mark: string, other: string): number =>
  Number(isAfter(mark, other)) - Number(isAfter(other, mark));
/** Whether the combining class of a character without a decomposition is above 0. */
const isSorted = (mark: string): boolean =>
  isMark(mark) && mark.normalize("NFD") === mark && (isAfter("\u0345", mark) || isAfter(mark, "\u0334"));

function digitOf(character: string): string {
  let zero = character.codePointAt(0)!;
  while (/\p{Nd}/u.test(ALL[zero - 1]!)) zero--;
  return String((character.codePointAt(0)! - zero) % 10);
}

function foldedPart(part: string): string {
  if (SPELLED.has(part)) return SPELLED.get(part)!;
  if (/\p{Nd}/u.test(part)) return digitOf(part);
  if (KATAKANA.test(part)) return String.fromCharCode(part.charCodeAt(0) - KATAKANA_OFFSET);
  if (isSorted(part) && compareMarks(part, NUKTA_CLASS) === 0) return "";
  return plainCharacter(part.codePointAt(0)!) ?? " ";
}

function folded(character: string): string {
  if (HANGUL_SYLLABLE.test(character)) return character;
  if (SPELLED.has(character)) return SPELLED.get(character)!;
  const parts = [...character.normalize("NFKD")].map(foldedPart).join("");
  const isSeparator = plainCharacter(character.codePointAt(0)!) === null;
  if (!isSeparator) return parts === " " ? "" : parts;
  if (!/[\p{L}\p{N}]/u.test(parts)) return parts.length === 1 ? parts : " ";
  return RADICAL.test(character) ? parts : `+${parts}+`;
}

const folds = new Map<string, string>();
for (const [code, character] of ALL.entries()) {
  const plain = folded(character);
  if (plain !== (plainCharacter(code) ?? " ")) folds.set(plain, (folds.get(plain) ?? "") + character);
}

const marks = ALL.filter((one) => isSorted(one) && folded(one) === one).sort(compareMarks);
const classes = [THAI_VOWELS];
for (const [at, mark] of marks.entries())
  classes.push(at > 0 && compareMarks(marks[at - 1]!, mark) === 0 ? classes.pop()! + mark : mark);
classes.push(THAI_LAST);

const voiced = ALL.slice(0x3041, 0x309f).filter((kana) => kana.normalize("NFD").length === 2);
const table = {
  folds: [...folds].map(([plain, characters]) => `${plain}=${characters}`).join(","),
  marks: classes.join(" "),
  pairs: [...voiced.map((kana) => kana.normalize("NFD") + kana), "\u0e40\u0e40\u0e41", "\u0ec0\u0ec0\u0ec1"].join(" "),
};
console.log(JSON.stringify(table, null, 2));

/**
 * The conditions of a search in a field of the type `searchable`. The stored words know neither their neighbours nor
 * signs. So for `256gb` and `c++` they only give the candidates, and a condition on the text decides. Any thread.
 */
import { byteString, utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import { type Field, hasWords, type IndexDefinition } from "../../../indexing/definition.ts";
import { partsOf } from "../../../indexing/entry-format.ts";
import { within } from "./filter.ts";
import type { Filter } from "../../../indexing/query-types.ts";
import type { Term } from "../../../indexing/searchable-words.ts";
import { intervalOf, pointOf, stringStart, stringValue } from "../../../indexing/value-format.ts";

/** A single letter with signs is a name of its own. */
const SIGNED_LETTER = /(?<![\p{Script=Latin}\p{N}'’.-])([a-z])(\+\+|[#♯])/gu;
const FULL_WIDTH_OFFSET = 0xfee0;
/** How a text may write the signs after the letter: within one word, and otherwise. */
const PLUSES = { inWord: ["pp", "xx", "plusplus"], inText: ["++", " ++", "＋＋", " plus plus"] };
const SHARP = { inWord: ["sharp"], inText: ["#", " #", "＃", "♯", " sharp"] };

/** The field that `$search` reads. It does not depend on the query's prefix. Throws NO_INDEX and INVALID_ARGUMENT. */
export function searchedField(indexes: readonly IndexDefinition[]): Field {
  const parts = indexes.flatMap(partsOf).filter(({ fields }) => fields.some(hasWords));
  const [first, ...others] = parts.map(({ fields }) => fields.find(hasWords)!);
  if (first === undefined)
    throw new EnvelopeError(
      "NO_INDEX",
      `$search reads an index with searchable fields, and the query has none. Name or create one, such as { fields: { title: "searchable", body: "searchable" } }`,
    );
  const pathsOf = ({ path, laterPaths }: Field): string => JSON.stringify([path, laterPaths]);
  if (others.every((other) => pathsOf(other) === pathsOf(first))) return first;
  const names = [...new Set(parts.map(({ index }) => quoted(index.name)))];
  throw invalidArgument(
    names.length > 1
      ? `$search could read the words of the indexes ${names.join(", ")}; name one in the option index`
      : `the index ${names} keeps the words of its fields separate; use search on one of them instead of $search`,
  );
}

/** The conditions for one term. The most selective one comes first, because an index walks it. */
export function termConditions(field: Field, { words, spaced }: Term, search: string): Filter[] {
  const joined = within(field, words);
  if (spaced === undefined) return [joined];
  const { runs, first, last } = spaced;
  const ends = runs[0]!.length >= runs.at(-1)!.length ? [first, last] : [last, first];
  const candidates = ends.map((intervals) => within(field, [...words, ...intervals]));
  // A condition on the text ignores case but not accents. So for a term with accents, the words alone decide.
  if (!search.toLowerCase().includes(runs.join(""))) return candidates;
  let needles = [runs[0]!];
  for (const run of runs.slice(1)) needles = needles.flatMap((start) => [start + run, `${start} ${run}`]);
  const text: Field = { ...field, type: "text" };
  return [...candidates, { kind: "any", of: [joined, ...needles.slice(1).map((needle) => contains(text, needle))] }];
}

/** The conditions for the names such as `c++` and `f#` in a search. */
export function signConditions(field: Field, search: string): Filter[] {
  if (!/[+#＋＃♯]/.test(search)) return [];
  const text: Field = { ...field, type: "string", folds: true };
  return [...new Set(search.normalize("NFKC").toLowerCase().match(SIGNED_LETTER))].flatMap((name): Filter[] => {
    const letter = name[0]!;
    const { inWord, inText } = name[1] === "+" ? PLUSES : SHARP;
    const words = inWord.map((end) => intervalOf(stringStart(letter + end)));
    const wide = [letter, letter.toUpperCase()].map((one) =>
      String.fromCharCode(one.charCodeAt(0) + FULL_WIDTH_OFFSET),
    );
    const needles = [letter, ...wide].flatMap((start) => inText.map((end) => byteString(utf8(start + end))));
    return [
      within(field, [pointOf(stringValue(letter)), ...words]),
      { kind: "any", of: [within(field, words), ...needles.map((needle) => contains(text, needle))] },
    ];
  });
}

function contains(field: Field, needle: string): Filter {
  return { kind: "contains", field, needle };
}

/** The type `searchable` finds what people type, and the planner chooses its rules and counts its hits once. */
import { expect, spyOn, test } from "bun:test";
import fc from "fast-check";
import { allocatedBytes } from "../../src/core/bytes/allocation.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { is, open } from "../../src/embedded.ts";
import { parseDefinition } from "../../src/indexing/definition.ts";
import { testOf } from "../../src/modules/query/language/filter.ts";
import { documentOf } from "../../src/indexing/json-document.ts";
import { planQuery } from "../../src/modules/query/plan/planner.ts";
import { distinctSearchableWords, searchableWords } from "../../src/indexing/searchable-words.ts";
import { parseWhere } from "../../src/modules/query/language/where.ts";
import { StoreRows } from "../../src/modules/query/shard/store-rows.ts";
import { longTest, scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

function isFound(value: unknown, search: string, type = "searchable"): boolean {
  const filter = parseWhere({ value: { search } }, (name) => ({ path: [name], type: "any" }), [
    { path: ["value"], type },
  ]);
  return testOf(filter)(documentOf(utf8(JSON.stringify({ value }))));
}

/** A text, the searches that find it, and those that do not. */
// biome-ignore format: a table
const CASES = [
  ["Women's T-Shirt, made in the U.S.A.", "womens|women’s|women|tshirt|t shirt|shirt|usa|u.s.a|u.s.|ＴＳＨＩＲＴ", "men|hirt|sts|shirtmade"],
  ["WiFi at Bakers", "wi-fi|wi‑f|baker's|Bakers™", "fi|wi-re|wifiat"],
  ["Wi Fi", "wi-fi|fi-wi", "wifi"],
  ["Col·legi Zürich 𝐁𝐨𝐥𝐝 Acme™ ⓒⓐⓕⓔ 5㎏", "collegi|zurich|bold|acme|cafe|5kg|㎏|ⓒⓐⓕⓔ", "rich|old"],
  ["3.5 mm, 2-4 players, 555-0199, ½", "3.5|2-4|5550199|0199|1/2", "35|24|12"],
  ["Tiếng Việt", "tieng viet|việ", "ieng"],
  ["新款Tablet电脑，北京-上海", "tablet|tab|电脑|脑|新款tab|Ｔａｂｌｅｔ电|北京上海|上海 北京", "电话|脑电|脑北|京上|let|新电"],
  ["地铁10号线 𠮷野家 ⽇本 \uf900", "10号线|号线|１０号|10|𠮷|野家|日本|\u8c48", "1号线|𠮟"],
  ["中华人民共和国国务院新闻办公室今天上午举行发布会", "共和国国务院新闻办公室今天上午举行发布|会", "共和国国务院新闻办公室今天上午举行音乐"],
  ["新しいカードとラーメン、ジョン・スミス", "カード|ｶｰﾄﾞ|かーど|らーめん|ト゛|ジョンスミス|スミス|しい", "カート|ハン|ンジ"],
  ["山田　太郎、林 ゆう子、ヤマダ ハナコ", "山田太郎|山田 太|林ゆう子|林 ゆう|やまだはな", "田太|山田花子"],
  ["ﾊﾟﾝ屋のがっこう", "パン|パン屋|がっこう", "ハン|バン|かっこう"],
  ["서울대학교에서 사관학교", "서울|대학교|학|서울 대학교|사관", "부산|사과|서우|학생"],
  ["서울 대학교, 이 사람", "서울대학교|서울대", "이사|울대"],
  ["ร้านอาหารริมน้ำ ข้าวแกง ที่เกาะ ๑๒", "อาหาร|น้ำ|น\u0e4d\u0e49า|ข้าว|เเกง|ท\u0e48\u0e35|เกาะ|12", "ขาว|ข่าว|กาะ|เกง|าหา"],
  ["ภาษา\u200bไทย ភាសាខ្មែរ ພາສາລາວ မြန်မာစာ", "ภาษาไทย|ษาไทย|ไทย|ខ្មែរ|ລາວ|စာ", "មែរ"],
  ["المَكْتَبَة الوطنيـــة في أحمد مصطفى ٢٠٢٤", "المكتبة|مكتبه|الوطنية|وطني|احمد|مصطفي|2024|۲۰۲۴|ﺃﺣﻤﺪ", "كتبة|حمد"],
  ["کتاب\u200cهای ایران", "كتاب|ایران-کتاب\u200cهای|کتابهای|کتاب های|ايران", "تاب"],
  ['שָׁלוֹם צה״ל תל־אביב', 'שלום|שלומ|צה"ל|צהל|תל אביב|אביב', "לום"],
  ["हिन्दी ज़िंदगी हँसी क्\u200dषमा २०", "हिंदी|हिन|जिंदगी|\u095bिन्दगी|हंसी|क्षमा|20", "हद|दगी|हुन"],
  ["বাংলাদেশ কোলকাতা বা\u09dcি উৎসব", "বাংলা|কোল|বাড\u09bcি|উত্\u200dসব", "বিং|লকা"],
  ["தமிழ்நாடு கொடி తెలుగు హైదరాబాద్", "தமிழ்|கொடி|తెలు|హైద", "தமழ|குடி|తలుగు"],
  ["Ёлка в Санкт-Петербурге, м’ясо", "елка|ЁЛ|петербург|санктпетербург|мясо|м'ясо", "бург"],
  ["ΟΔΌΣ Ἀθῆναι", "οδος|οδός|αθηνα", "θηνα"],
];

// biome-ignore format: a table
const NUMBERS_AND_SIGNS = [
  ["Memory card 256 GB", "256gb|256g|card256|card 256gb|２５６ｇｂ", "25gb|128gb|256mb|gb256|memorycard"],
  ["Memory card 512GB, 3.5mm", "512 gb|512  g|card 512 GB|3.5 mm", "gb|51 gb|512 mb"],
  ["Course BIO 204, 2.5 kg", "bio204|bio2|2.5kg", "bi204|course204|25kg"],
  ["A table for 4, with 256 MB and 8 GB", "8gb", "a4|256gb"],
  ["Tablet12 Pro, WiFi6", "tablet 12|tablet12pro|tablet 12pro|tablet 12 pro|wi-fi 6", "tablet 13|12"],
  ["Tablet12Pro, RTX 4070 Ti", "tablet 12 pro|rtx4070ti|rtx 4070ti", "rtx4080ti"],
  ["Größe 42, 内存16 GB, 64ГБ", "größe42|16gb|64 гб", "größe43"],
  ["Senior C/C++17 developer", "c++|C++ dev|c++17|c|ｃ＋＋", "c#"],
  ["C#-Entwickler, F♯, Notepad", "c#|f#|c# entw|notepad++", "c++"],
  ["CPP, CSharp and F sharp", "c++|c#|f#", "f++"],
  ["Cashier or cook, vitamin C", "c", "c++|c#|cook c#|cook/c++"],
];

test("an index finds models, sizes and signs, each text once", async () => {
  await using db = await open({ path: ":memory:" });
  const texts = db.bucket("0");
  await texts.indexes.create("by", { fields: { text: "searchable" } });
  const all = [...NUMBERS_AND_SIGNS.map(([text]) => text), "256 GB or 256GB", ["256", "GB", "C++"]];
  await texts.putMany(all.map((text, n) => [`k${n}`, { text }]));
  for (const search of NUMBERS_AND_SIGNS.flatMap(([, found]) => found.split("|"))) {
    const count = await texts.find({ where: { text: is({ search }) } }).count();
    expect(count, search).toBe(all.filter((text) => isFound(text, search)).length);
  }
});

test.each([...CASES, ...NUMBERS_AND_SIGNS])("%s", (text, found, missed) => {
  for (const [textForm, searchForm] of [
    ["NFC", "NFD"],
    ["NFD", "NFC"],
    [undefined, undefined],
  ]) {
    const inForm = (given: string, form?: string) => (form === undefined ? given : given.normalize(form));
    const finds = (search: string) => isFound(inForm(text, textForm), inForm(search, searchForm));
    expect(`${found}|${text}`.split("|").filter((search) => !finds(search))).toEqual([]);
    expect(missed.split("|").filter(finds)).toEqual([]);
  }
});

test("a term with a hyphen and an invisible border finds the text without either", () => {
  expect(isFound("a bc", "a-b\u200cc")).toBe(true);
});

test("a long word with many hyphens is not read again for each of its parts", () => {
  using matching = spyOn(RegExp.prototype, "test");
  const words = [...searchableWords("a-".repeat(500))].flat();
  expect(matching.mock.calls.length).toBeLessThan(2 * 500);
  expect(words.map((word) => word.length - 2)).toEqual(Array.from({ length: 500 }, (_, n) => Math.min(128, 500 - n)));
});

test.each(["a-", "я-", "大", "ﷺ", "lorem ipsum, "])("the repetitions of %s cost little", (unit) => {
  const text = unit.repeat(400_000 / unit.length);
  const before = allocatedBytes();
  expect(distinctSearchableWords(`${text} end`, 258).at(-1)).toContain("end");
  expect(allocatedBytes() - before).toBeLessThan(16 * text.length);
});

test("skipping repetitions changes neither the words nor their order", () => {
  const phrase = fc.string({ unit: fc.constantFrom(..."aB1é-. ,™\u200b図書の서울เกाال𠮷"), minLength: 1 });
  const runs = fc.array(fc.tuple(phrase, fc.constantFrom(1, 3, 2048)), { maxLength: 4 });
  const property = fc.property(runs, (all) => {
    const text = all
      .map(([one, count]) => one.repeat(count))
      .join("")
      .repeat(2);
    expect(distinctSearchableWords(text, 100_000)).toEqual([...new Set([...searchableWords(text)].flat())]);
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(100) });
});

test("a search that finds a text by the rules of words also finds it by those of searchable", () => {
  const unit = fc.constantFrom(..."ab1é-'. ,™\u200c\u200b図書の서울กाहनالم𠮷");
  const property = fc.property(fc.string({ unit, size: "medium" }), fc.nat(9), fc.nat(40), (text, start, length) => {
    const search = [...text].slice(start, start + length).join("");
    return !isFound(text, search, "words") || isFound(text, search);
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(4000) });
});

longTest("a long text has the same words wherever its pieces end", () => {
  const end = `Wi-Fi 3.5 ${"서울대학교".normalize("NFD")} 𠮷野家のｶﾞｽ ${"x-".repeat(200)}`;
  const words = (text: string) => [...searchableWords(text)].flat();
  for (let length = 1760; length < 2050; length += length < 1800 || length > 2010 ? 1 : 50)
    expect(words(" ".repeat(length) + end)).toEqual(words(end));
});

longTest("the words of each character never change, because stored entries depend on them", () => {
  const hash = new Bun.CryptoHasher("sha256");
  const add = (text: string) => hash.update([...searchableWords(text)].join());
  for (let code = 0; code < 0x30000; code++) add(`a${String.fromCodePoint(code)}b`);
  for (const [text] of CASES) add(text);
  expect(hash.digest("hex").slice(0, 16)).toBe("9af8fa16c3c997c0");
});

/** The characters with a decomposition that came after Unicode 17, on which the rules are fixed. */
const LATER_CHARACTERS =
  /[\u0558\u058b\u058c\u209d-\u209f\u{107bb}-\u{107bf}\u{1b123}-\u{1b126}\u{1d6a6}\u{1df95}\u{1dfcd}-\u{1dfff}]/u;

longTest("a character finds each text that Unicode calls equivalent to it, and is found by it", () => {
  const missed = [];
  for (let code = 0; code < 0x30000; code++) {
    const text = String.fromCodePoint(code);
    const other = text.normalize("NFKD");
    if (
      other !== text &&
      !LATER_CHARACTERS.test(text) &&
      /[\p{L}\p{N}]/u.test(other) &&
      isFound(other, other) &&
      !(isFound(text, other) && isFound(other, text))
    )
      missed.push(text);
  }
  expect(missed).toEqual([]);
});

longTest("a text with more words than a list may have is searched to its end", () => {
  const long = `${Array.from({ length: 100_100 }, (_, n) => `w${n}`).join(" ")} 图书馆`;
  expect([isFound([long], "书馆 w7"), isFound(long, "馆书")]).toEqual([true, false]);
});

test("an index of words answers only while none of the type searchable can", () => {
  const indexes = [{ t: "words" }, { t: "searchable" }, { n: "number" }].map((fields, at) => ({
    ...parseDefinition(`${Object.values(fields)}`, { fields }),
    number: at + 1,
  }));
  const plans = (options, all = indexes) =>
    planQuery(all, { where: { t: { search: "a" } }, ...options }, { readable: [""] }).plans.map(
      ({ index, source }) => `${index?.name} ${source.filter.field.type}`,
    );
  expect(plans({})).toEqual(["searchable searchable", "words words"]);
  expect(plans({ index: "words", scan: true })).toEqual(["words words", "undefined words"]);
  expect(plans({ scan: true }, indexes.slice(2))).toEqual(["undefined words"]);
});

longTest("entries follow a changed text, and pages in both directions have each hit once", async () => {
  await using db = await open({ path: ":memory:" });
  const places = db.bucket("0");
  await places.indexes.create("by", { fields: { kind: "string", name: "searchable" } });
  const names = { a: "大学大楼 wi-fi", b: "城南大学", c: "医院 wide wind", d: "大".repeat(20) + "一二三".repeat(99) };
  await places.putMany(Object.entries(names).map(([key, name]) => [key, { kind: ["x", "y"], name }]));
  const found = async (search: string, reverse: boolean) => {
    const query = { where: { kind: "y", name: is({ search }) }, limit: 1, reverse };
    const pages = [await places.find(query)];
    while (pages.at(-1).cursor !== null) pages.push(await places.find({ ...query, after: pages.at(-1).cursor }));
    return pages
      .flatMap(({ entries }) => entries.map(({ key }) => key))
      .sort()
      .join("");
  };
  const all = () =>
    Promise.all(["大", "wi", "wifi 楼"].flatMap((search) => [found(search, false), found(search, true)]));
  expect(await all()).toEqual(["abd", "abd", "ac", "ac", "a", "a"]);
  await places.put("c", { kind: ["x", "y"], name: "医院 wind" });
  expect(await all()).toEqual(["abd", "abd", "ac", "ac", "a", "a"]);
  expect(await places.indexes.verify("by")).toMatchObject({ ok: true });
});

test.each(["searchable", "words"])("a count on a field of the type %s reads no text", async (type) => {
  await using db = await open({ path: ":memory:" });
  const texts = db.bucket("0");
  await texts.indexes.create("by", { fields: { text: type } });
  const text = Array.from({ length: 150 }, (_, n) => `w${n}`).join(" ");
  await texts.putMany(Array.from({ length: 40 }, (_, n) => [`k${n}`, { text }]));
  using values = spyOn(StoreRows.prototype, "foundAt");
  expect(await texts.find({ where: { text: is({ search: "w" }) } }).count()).toBe(40);
  expect(values.mock.calls.length).toBe(0);
});

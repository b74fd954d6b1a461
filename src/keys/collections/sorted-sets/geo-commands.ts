/** The GEO commands. They work on sorted sets whose scores are places (geohash.ts). */
import { formed, NULL_ARRAY, type Reply } from "../../../record/collections/reply-format.ts";
import type { Scored } from "../../../record/collections/sorted-set-format.ts";
import { integerOf, SYNTAX, wordAt } from "../arguments.ts";
import { type Args, type CollectionCommand, refusal } from "../command.ts";
import type { Keyspace } from "../keyspace.ts";
import {
  type Area,
  distanceBetween,
  distanceWithin,
  geohashText,
  isOnMap,
  type GeoPoint,
  placeOfScore,
  scoreOfPlace,
  scoreRangesAround,
} from "./geohash.ts";
import { addScored, optionsIn } from "./member-commands.ts";
import { fixedText, trimmed } from "../../../record/collections/score-text.ts";
import { doubleOf } from "./scores.ts";
import { findSortedSet, type SortedSet, storeScored } from "./sorted-set.ts";

const ORDER = "[COUNT <count> [ANY]] [ASC|DESC]";
const DETAILS = `[WITHCOORD] [WITHDIST] [WITHHASH] ${ORDER}`;
const STORE = "[STORE <key>|STOREDIST <key>]";
const AREA = "FROMMEMBER <member>|FROMLONLAT <longitude> <latitude> BYRADIUS <radius>|BYBOX <width> <height> <unit>";

// biome-ignore format: a table
export const GEO_COMMANDS: readonly CollectionCommand[] = [
  { number: 150, syntax: "geoadd <key> [NX|XX] [CH] <longitude> <latitude> <member> ...", arity: -5,
    summary: "Adds places to a sorted set", flags: "write denyoom @geo", docs: "geo 3.2.0 O(log(N))",
    keySpecs: "RW update", growth: "scored", run: add },
  { number: 151, syntax: "geopos <key> [<member> ...]", arity: -2,
    summary: "Returns the longitude and latitude of members", flags: "readonly @geo", docs: "geo 3.2.0 O(N)",
    run: (keys, args) => placesOf(keys, args[1]!, args.slice(2)).map(placeReply) },
  { number: 152, syntax: "geohash <key> [<member> ...]", arity: -2, summary: "Returns the standard geohash of members",
    flags: "readonly @geo", docs: "geo 3.2.0 O(log(N))",
    run: (keys, args) => placesOf(keys, args[1]!, args.slice(2)).map((place) => place && geohashText(place)) },
  { number: 153, syntax: "geodist <key> <member> <member> [M|KM|FT|MI]", arity: -4,
    summary: "Returns the distance between two members", flags: "readonly @geo", docs: "geo 3.2.0 O(log(N))",
    run: distance },
  { number: 154, syntax: `geosearch <key> ${AREA} ${DETAILS}`, arity: -7,
    summary: "Returns the members within a circle or a box", flags: "readonly @geo", docs: "geo 6.2.0 O(N+log(M))",
    run: (keys, args) => searchPlaces(keys, args, 2) },
  { number: 155, syntax: `geosearchstore <target> <source> ${AREA} ${ORDER} [STOREDIST]`, arity: -8,
    summary: "Stores the members within a circle or a box", flags: "write denyoom @geo", docs: "geo 6.2.0 O(N+log(M))",
    keySpecs: "OW update; RO access", keys: [1, 2, 1], target: 1, run: (keys, args) => searchPlaces(keys, args, 3) },
  { number: 156, syntax: `georadius <key> <longitude> <latitude> <radius> <unit> ${DETAILS} ${STORE}`, arity: -6,
    summary: "Returns or stores the members around a place", flags: "write denyoom movablekeys @geo",
    docs: "geo 3.2.0 O(N+log(M))", keySpecs: "RO access; OW update; OW update", ...radiusKeys(6),
    run: (keys, args) => searchPlaces(keys, args, 6) },
  { number: 157, syntax: `georadius_ro <key> <longitude> <latitude> <radius> <unit> ${DETAILS}`, arity: -6,
    summary: "Returns the members around a place", flags: "readonly @geo", docs: "geo 3.2.10 O(N+log(M))",
    run: (keys, args) => searchPlaces(keys, args, 6) },
  { number: 158, syntax: `georadiusbymember <key> <member> <radius> <unit> ${DETAILS} ${STORE}`, arity: -5,
    summary: "Returns or stores the members around a member", flags: "write denyoom movablekeys @geo",
    docs: "geo 3.2.0 O(N+log(M))", keySpecs: "RO access; OW update; OW update", ...radiusKeys(5),
    run: (keys, args) => searchPlaces(keys, args, 5) },
  { number: 159, syntax: `georadiusbymember_ro <key> <member> <radius> <unit> ${DETAILS}`, arity: -5,
    summary: "Returns the members around a member", flags: "readonly @geo", docs: "geo 3.2.10 O(N+log(M))",
    run: (keys, args) => searchPlaces(keys, args, 5) },
];

const METRES = new Map(Object.entries({ m: 1, km: 1000, ft: 0.3048, mi: 1609.34 }));
/** The work of computing a distance, counted as so many bytes read. */
const DISTANCE_BYTES = 128;

function placeAt(args: Args, at: number): GeoPoint {
  const place: GeoPoint = [doubleOf(args[at]!), doubleOf(args[at + 1]!)];
  if (isOnMap(place)) return place;
  throw refusal(`invalid longitude,latitude pair ${fixedText(place[0], 6)},${fixedText(place[1], 6)}`);
}

function unitAt(args: Args, at: number): number {
  const metres = METRES.get(wordAt(args, at));
  if (metres === undefined) throw refusal("unsupported unit provided. please use M, KM, FT, MI");
  return metres;
}

function circleAt(args: Args, at: number): Area {
  const radius = doubleOf(args[at]!, "need numeric radius");
  if (radius < 0) throw refusal("radius cannot be negative");
  return { isCircle: true, halfWidth: radius, halfHeight: radius, metresPerUnit: unitAt(args, at + 1) };
}

function boxAt(args: Args, at: number): Area {
  const [width, height] = [doubleOf(args[at]!, "need numeric width"), doubleOf(args[at + 1]!, "need numeric height")];
  if (width < 0 || height < 0) throw refusal("height or width cannot be negative");
  return { isCircle: false, halfWidth: width / 2, halfHeight: height / 2, metresPerUnit: unitAt(args, at + 2) };
}

function add(keys: Keyspace, args: Args): Reply {
  const options = optionsIn(args, ["nx", "xx", "ch"]);
  const start = 2 + options.length;
  if ((args.length - start) % 3 !== 0 || (options.includes("nx") && options.includes("xx"))) throw SYNTAX;
  const scored = args.slice(0, 2);
  for (let i = start; i < args.length; i += 3) scored.push(String(scoreOfPlace(placeAt(args, i))), args[i + 2]!);
  return addScored(keys, scored, options);
}

function placesOf(keys: Keyspace, key: string, members: Args): (GeoPoint | null)[] {
  const set = findSortedSet(keys, key);
  return members.map((member) => set?.scoreOf(member) ?? null).map((at) => (at === null ? null : placeOfScore(at)));
}

function placeReply(place: GeoPoint | null): Reply {
  return place?.map((degrees) => formed("double", [trimmed(fixedText(degrees, 17))])) ?? NULL_ARRAY;
}

/** Redis scales the distance before it rounds. */
function distanceText(distance: number): string {
  const scaled = distance * 10_000;
  const digits = String(scaled % 2 === 0.5 ? scaled - 0.5 : Math.round(scaled)).padStart(5, "0");
  return `${digits.slice(0, -4)}.${digits.slice(-4)}`;
}

function distance(keys: Keyspace, args: Args): Reply {
  if (args.length > 5) throw SYNTAX;
  const metresPerUnit = args.length === 5 ? unitAt(args, 4) : 1;
  const [from, to] = placesOf(keys, args[1]!, args.slice(2, 4));
  return from && to ? distanceText(distanceBetween(from, to) / metresPerUnit) : null;
}

/** The source of GEORADIUS, and the target of its last STORE or STOREDIST. Options begin at `start`. */
function radiusKeys(start: number): Pick<CollectionCommand, "keys" | "target"> {
  const target = (args: Args): number => {
    let at = 0;
    for (let i = start; i + 1 < args.length; i++) if (/^store(dist)?$/i.test(args[i]!)) at = ++i;
    return at;
  };
  return { target, keys: (args) => (target(args) === 0 ? [1] : [1, target(args)]) };
}

interface Search {
  centre?: GeoPoint;
  area?: Area;
  target?: string;
  storesDistance?: boolean;
  order?: string;
  count?: number;
  /** ANY and the options that begin with WITH. */
  readonly flags: Set<string>;
}

/** Any place serves as the centre of an absent set. */
function centreOf(set: SortedSet | null, member: string): GeoPoint {
  const score = set === null ? 0 : set.scoreOf(member);
  if (score === null) throw refusal("could not decode requested zset member");
  return placeOfScore(score);
}

function parseSearch(set: SortedSet | null, args: Args, start: number, search: Search): void {
  const [isSearch, mayStore] = [args[0]!.startsWith("geosearch"), /^georadius(bymember)?$/.test(args[0]!)];
  // An origin or a shape may be given again, but not after one of the other kind.
  let origin = "";
  for (let i = start; i < args.length; i++) {
    const [word, more] = [wordAt(args, i), args.length - 1 - i];
    if (["withdist", "withhash", "withcoord", "any"].includes(word)) search.flags.add(word);
    else if (word === "asc" || word === "desc") search.order = word;
    else if (word === "count" && more >= 1) {
      search.count = integerOf(args[++i]);
      if (search.count <= 0) throw refusal("COUNT must be > 0");
    } else if ((word === "store" || word === "storedist") && more >= 1 && mayStore)
      [search.target, search.storesDistance] = [args[++i]!, word === "storedist"];
    else if (word === "storedist" && args[0] === "geosearchstore") search.storesDistance = true;
    else if (!isSearch) throw SYNTAX;
    else if (word === "frommember" && more >= 1 && origin !== "fromlonlat")
      [search.centre, origin] = [centreOf(set, args[++i]!), word];
    else if (word === "fromlonlat" && more >= 2 && origin !== "frommember")
      [search.centre, origin, i] = [placeAt(args, i + 1), word, i + 2];
    else if (word === "byradius" && more >= 2 && search.area?.isCircle !== false)
      [search.area, i] = [circleAt(args, i + 1), i + 2];
    else if (word === "bybox" && more >= 3 && search.area?.isCircle !== true)
      [search.area, i] = [boxAt(args, i + 1), i + 3];
    else throw SYNTAX;
  }
}

/** All six searches. `start` is the position of the options; GEORADIUS has centre and radius before them. */
function searchPlaces(keys: Keyspace, args: Args, start: 2 | 3 | 5 | 6): Reply {
  const set = findSortedSet(keys, args[start === 3 ? 2 : 1]!);
  const search: Search = { flags: new Set() };
  if (start === 3) search.target = args[1]!;
  if (start >= 5) search.centre = start === 6 ? placeAt(args, 2) : centreOf(set, args[2]!);
  if (start === 6 || (start === 5 && set !== null)) search.area = circleAt(args, start - 2);
  parseSearch(set, args, start, search);
  const { centre, area, target, flags, count } = search;
  const isAny = flags.delete("any");
  if (target !== undefined && flags.size > 0) {
    const subject = start === 3 ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
    throw refusal(`${subject} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
  }
  if (!centre) throw refusal(`exactly one of FROMMEMBER or FROMLONLAT can be specified for ${args[0]}`);
  if (!area && start <= 3) throw refusal(`exactly one of BYRADIUS and BYBOX can be specified for ${args[0]}`);
  if (isAny && count === undefined) throw refusal("the ANY argument requires COUNT argument");
  const all = set === null ? [] : placesWithin(keys, set, centre, area!, isAny ? count! : 0);
  const order = search.order ?? (count === undefined || isAny ? null : "asc");
  if (order !== null) all.sort((a, b) => (order === "asc" ? a.metres - b.metres : b.metres - a.metres));
  const found = all.slice(0, count);
  if (target === undefined) return found.map((one) => foundReply(one, area!, flags));
  const stored = search.storesDistance
    ? found.map((one) => ({ ...one, score: one.metres / area!.metresPerUnit }))
    : found;
  return storeScored(keys, target, stored, start === 3 ? "geosearchstore" : "georadiusstore");
}

interface Found extends Scored {
  readonly metres: number;
}

/** `limit` 0: all of them. */
function placesWithin(keys: Keyspace, set: SortedSet, centre: GeoPoint, area: Area, limit: number): Found[] {
  const found: Found[] = [];
  const ranges = scoreRangesAround(centre, area).map(
    ([from, to]) => [set.countBelow(from), set.countBelow(to)] as const,
  );
  if (limit === 0) keys.willRead(ranges.reduce((sum, [from, to]) => sum + (to - from) * DISTANCE_BYTES, 0));
  for (const [from, to] of ranges)
    for (const { member, score } of set.range(from, to)) {
      keys.spend(DISTANCE_BYTES);
      const metres = distanceWithin(centre, area, placeOfScore(score));
      if (metres !== null && found.push({ member, score, metres }) === limit) return found;
    }
  return found;
}

function foundReply({ member, score, metres }: Found, area: Area, flags: ReadonlySet<string>): Reply {
  if (flags.size === 0) return member;
  const reply: Reply[] = [member];
  if (flags.has("withdist")) reply.push(distanceText(metres / area.metresPerUnit));
  if (flags.has("withhash")) reply.push(BigInt(Math.trunc(score)));
  if (flags.has("withcoord")) reply.push(placeReply(placeOfScore(score)));
  return reply;
}

/** The screen of `explore`: a stack of places, from the buckets through prefixes to one key. It only reads. */
import { bytes } from "../../client/codec.ts";
import type { Database } from "../../client/database.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { showBytes, showCount } from "../../core/text/quantities.ts";
import { keyLabel, showKey, typedKey } from "../../core/text/shown-bytes.ts";
import { shownTuple } from "../../core/text/tuple-format.ts";
import { escapeInvisible, visibleText } from "../../core/text/visible-text.ts";
import { TYPE_VIEWS } from "../../tools/diagnostics/member-pages.ts";
import { type KeyGroup, parentOf, type Survey, surveyKeys } from "./key-space.ts";
import { type Line, List, moved, type Screen, type Size } from "./screen.ts";
import { readShownKey } from "./shown-key.ts";

const PROGRESS_MS = 200;
const BAR_CELLS = 12;
const SHOWN_PREFIX_BYTES_MAX = 16;
const PLACES_MAX = 100;

interface Level {
  readonly kind: "level";
  readonly bucket: string;
  readonly list: List<KeyGroup>;
  survey: Survey;
  next: Uint8Array | null;
}

interface Value {
  readonly kind: "value";
  readonly bucket: string;
  readonly key: Uint8Array;
  /** Of a collection: the cursors of the pages from the second to the shown one, and that of the next. */
  readonly cursors: string[];
  next: string | null;
  summary: string;
  text: string;
  top: number;
}

type Place = { isLoaded?: boolean } & (Level | Value | { readonly kind: "buckets"; readonly list: List<string> });

const HELP = {
  buckets: "q quit  ↑↓ move  ⏎ open",
  level: "q quit  ↑↓ ⏎ open  ← up  / prefix  s sort  r reverse  c count all  u update",
  value: "q quit  ↑↓ scroll  ← back  u update",
};

/** A long common prefix is left out of the names, or it would hide their differences. */
export function groupList(prefixBytes = 0): List<KeyGroup> {
  const names = new WeakMap<KeyGroup, string>();
  const nameOf = ({ name, kind }: KeyGroup): string =>
    (kind === "key" ? shownTuple(name) : null) ??
    (prefixBytes > SHOWN_PREFIX_BYTES_MAX ? `…${showKey(name.subarray(prefixBytes))}` : showKey(name) || '""') +
      (kind === "prefix" ? "*" : "");
  const atLeast = ({ isComplete }: KeyGroup): string => (isComplete ? "" : "≥ ");
  const size = (group: KeyGroup): string => atLeast(group) + showBytes(group.bytes);
  const keys = (group: KeyGroup): string =>
    group.kind === "key"
      ? group.type === undefined
        ? ""
        : TYPE_VIEWS[group.type].name
      : atLeast(group) + showCount(group.keys, "key");
  const bar = (group: KeyGroup): string => {
    const most = list.rows.reduce((largest, row) => Math.max(largest, row.bytes), 1);
    return "█".repeat(Math.round((BAR_CELLS * group.bytes) / most)).padEnd(BAR_CELLS, "·");
  };
  const list: List<KeyGroup> = new List<KeyGroup>([
    { title: "NAME", width: 20, text: (group) => names.getOrInsertComputed(group, nameOf) },
    { title: "SIZE", width: 11, text: size, rank: (group) => group.bytes },
    { title: "KEYS", width: 17, text: keys, rank: (group) => group.keys },
    { title: "SHARE", width: BAR_CELLS, text: bar, rank: (group) => group.bytes },
  ]);
  return list;
}

export class ExploreScreen implements Screen {
  readonly #database: Database;
  readonly #defaults: Survey;
  readonly #earlier: Place[] = [];
  #place: Place;
  #loading = new AbortController();
  #failure: string | null = null;
  /** The prefix that is being typed. */
  #typed: string | null = null;
  #size: Size = { columns: 1, rows: 1 };
  #redraw = (): void => undefined;

  constructor(database: Database, bucket: string, survey: Survey) {
    this.#database = database;
    this.#defaults = survey;
    this.#place = this.#level(bucket, survey.prefix, survey.from);
  }

  get isTyping(): boolean {
    return this.#typed !== null;
  }

  get help(): string {
    return this.#typed === null ? HELP[this.#place.kind] : `prefix: ${this.#typed}█  ⏎ go  esc cancel`;
  }

  start(redraw: () => void): void {
    this.#redraw = redraw;
    void this.#load();
  }

  stop(): void {
    this.#loading.abort();
  }

  lines({ columns, rows }: Size): readonly Line[] {
    const place = this.#place;
    this.#size = { columns, rows: Math.max(1, rows - 3) };
    const path =
      place.kind === "buckets"
        ? "buckets"
        : `bucket ${visibleText(place.bucket)} › ${place.kind === "value" ? keyLabel(place.key) : `${showKey(place.survey.prefix)}*`}`;
    const body =
      place.kind === "value"
        ? this.#wrapped(place)
            .slice(place.top, place.top + this.#size.rows)
            .map((text) => [{ text }])
        : place.list.lines(this.#size);
    return [
      [
        { text: "EnvelopeDB ", bold: true, color: "cyan" },
        { text: path, bold: true },
      ],
      [this.#failure === null ? { text: summaryOf(place), dimColor: true } : { text: this.#failure, color: "red" }],
      [],
      ...body,
    ];
  }

  press(key: string): void {
    const place = this.#place;
    if (this.#typed !== null && place.kind === "level") this.#type(place, this.#typed, key);
    else if (["left", "escape", "backspace", "h"].includes(key)) this.#leave();
    else if (["enter", "right", "l"].includes(key)) this.#openSelected();
    else if (key === "u") void this.#load();
    else if (place.kind === "value") this.#pressInValue(place, key);
    else if (place.kind === "level") this.#pressInLevel(place, key);
    else place.list.press(key);
  }

  #pressInValue(value: Value, key: string): void {
    const { rows } = this.#size;
    if (key === "n" && value.next !== null) value.cursors.push(value.next);
    else if (key !== "p" || value.cursors.pop() === undefined) {
      value.top = moved(value.top, key, rows, this.#wrapped(value).length - rows);
      return;
    }
    Object.assign(value, { next: null, top: 0 });
    void this.#load();
  }

  #pressInLevel(level: Level, key: string): void {
    if (key === "/") this.#typed = showKey(level.survey.prefix);
    else if (key === "n" && level.next !== null)
      this.#enter(this.#level(level.bucket, level.survey.prefix, level.next));
    else if (key === "c") {
      level.survey = { ...level.survey, isExact: true };
      void this.#load();
    } else level.list.press(key);
  }

  #type(level: Level, typed: string, key: string): void {
    if (key === "enter") this.#enter(this.#level(level.bucket, typedKey(typed)));
    if (key === "enter" || key === "escape") this.#typed = null;
    else if (key === "backspace") this.#typed = [...typed].slice(0, -1).join("");
    else if ([...key].length === 1) this.#typed = typed + escapeInvisible(key, visibleText);
  }

  #wrapped({ text }: Value): readonly string[] {
    return Bun.wrapAnsi(text, this.#size.columns, { hard: true, wordWrap: false, trim: false }).split("\n");
  }

  #level(bucket: string, prefix: Uint8Array, from = prefix): Level {
    const survey = { ...this.#defaults, prefix, from };
    return { kind: "level", bucket, list: groupList(prefix.length), survey, next: null };
  }

  #openSelected(): void {
    const place = this.#place;
    if (place.kind === "value" || place.list.selected === undefined) return;
    if (place.kind === "buckets") return this.#enter(this.#level(place.list.selected, EMPTY_BYTES));
    const { kind, name } = place.list.selected;
    if (kind === "prefix") this.#enter(this.#level(place.bucket, name));
    else
      this.#enter({
        kind: "value",
        bucket: place.bucket,
        key: name,
        cursors: [],
        next: null,
        summary: "",
        text: "",
        top: 0,
      });
  }

  #enter(place: Place): void {
    if (this.#earlier.push(this.#place) > PLACES_MAX) this.#earlier.shift();
    this.#place = place;
    void this.#load();
  }

  #leave(): void {
    this.stop();
    this.#failure = null;
    this.#place = this.#earlier.pop() ?? this.#above(this.#place);
    if (this.#place.isLoaded !== true) void this.#load();
  }

  #above(place: Place): Place {
    if (place.kind !== "level") return place;
    const { prefix, separators } = place.survey;
    if (prefix.length > 0) return this.#level(place.bucket, parentOf(prefix, separators));
    return { kind: "buckets", list: new List<string>([{ title: "BUCKET", width: 20, text: visibleText }]) };
  }

  async #load(): Promise<void> {
    this.stop();
    this.#loading = new AbortController();
    const { signal } = this.#loading;
    const place = this.#place;
    const progress = setInterval(this.#redraw, PROGRESS_MS);
    this.#failure = null;
    place.isLoaded = false;
    try {
      await this.#fill(place, signal);
      if (!signal.aborted) place.isLoaded = true;
    } catch (cause) {
      if (!(cause instanceof Error)) throw cause;
      if (!signal.aborted) this.#failure = visibleText(cause.message);
    } finally {
      clearInterval(progress);
      this.#redraw();
    }
  }

  async #fill(place: Place, signal: AbortSignal): Promise<void> {
    if (place.kind === "buckets") {
      place.list.rows = (await this.#database.buckets.list({ signal })).map(({ name }) => name);
      return;
    }
    const bucket = this.#database.bucket(place.bucket, { codec: bytes });
    if (place.kind === "level") {
      const groups: KeyGroup[] = [];
      place.list.rows = groups;
      place.next = await surveyKeys(bucket, place.survey, groups, signal);
      return;
    }
    const shown = await readShownKey(bucket, { key: place.key, cursor: place.cursors.at(-1) ?? null, signal });
    const { summary = "The key does not exist any more.", text = "", next = null } = shown ?? {};
    if (!signal.aborted) Object.assign(place, { summary, text, next });
  }
}

function summaryOf(place: Place): string {
  if (place.isLoaded !== true) return "reading…";
  if (place.kind === "value") {
    const { summary, cursors, next } = place;
    const keys = [...(next === null ? [] : ["n next"]), ...(cursors.length === 0 ? [] : ["p previous"])];
    return keys.length === 0 ? summary : `${summary} · page ${cursors.length + 1}: ${keys.join(", ")}`;
  }
  if (place.kind === "buckets") return showCount(place.list.rows.length, "bucket");
  const { rows } = place.list;
  if (rows.length === 0) return "No keys here. ← goes up, to the list of buckets at the top.";
  const total = (field: "keys" | "bytes"): number => rows.reduce((sum, group) => sum + group[field], 0);
  const atLeast = rows.every(({ isComplete }) => isComplete) ? "" : "at least ";
  return `${atLeast}${showCount(total("keys"), "key")} · ${showBytes(total("bytes"))}${place.next === null ? "" : " on this page · n shows the next"}`;
}

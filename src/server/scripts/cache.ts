/**
 * The scripts that a node knows, by their SHA-1, in memory only. SCRIPT LOAD sends a script to all nodes, and a node that lacks one
 * asks the others. When the cache is full, the oldest scripts that only EVAL has brought go first. Main thread only.
 */
import { byteString } from "../../core/bytes.ts";
import { compile } from "../../lua/compiler.ts";
import { LuaError } from "../../lua/errors.ts";
import { SOURCE_BYTES_MAX } from "../../lua/lexer.ts";
import { rawText } from "../../wire/resp-writer.ts";
import { bytesOf, sha1Of } from "./byte-strings.ts";
import type { Script, ScriptStore } from "./scripting.ts";
import type { Topics } from "./topics.ts";

const CACHE_BYTES_MAX = 64 * 1024 * 1024;
/** Of an entry besides text and instructions. */
const ENTRY_BYTES = 1024;
const FIRST_LINE_BYTES_MAX = 1024;
const FLAGS = new Set(["", "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"]);

export class ScriptCache implements ScriptStore {
  byteCount = 0;
  readonly #topics: Topics;
  readonly #evaluated = new Map<string, Script>();
  readonly #loaded = new Map<string, Script>();

  constructor(topics: Topics) {
    this.#topics = topics;
    topics.serve("script.load", (source) => this.#load(source));
    topics.serve("script.source", (sha) => {
      const script = this.find(String(sha));
      return script !== null && bytesOf(script.source);
    });
    topics.serve("script.exists", (shas) => (Array.isArray(shas) ? shas.map((sha) => this.find(sha) !== null) : []));
    topics.serve("script.flush", () => {
      this.#evaluated.clear();
      this.#loaded.clear();
      this.byteCount = 0;
      return true;
    });
  }

  get count(): number {
    return this.#evaluated.size + this.#loaded.size;
  }

  find(sha: string): Script | null {
    return this.#loaded.get(sha) ?? this.#evaluated.get(sha) ?? null;
  }

  add(source: string): Script | string {
    if (source.length > SOURCE_BYTES_MAX)
      return `ERR script of ${source.length} bytes is too large, the limit is ${SOURCE_BYTES_MAX}`;
    const sha = sha1Of(source);
    const known = this.find(sha);
    if (known !== null) return known;
    const script = compiled(sha, source);
    if (typeof script === "string") return rawText(bytesOf(script));
    this.byteCount += sizeOf(script);
    this.#evict(this.#evaluated);
    this.#evict(this.#loaded);
    this.#evaluated.set(sha, script);
    return script;
  }

  share({ source }: Script, done: () => void): void {
    this.#topics.ask("script.load", bytesOf(source), done);
  }

  /** Gets a script from the other nodes, if one has it. */
  fetch(sha: string, done: () => void): void {
    this.#topics.ask("script.source", sha, (sources) => {
      sources.some((source) => this.#load(source));
      done();
    });
  }

  exist(shas: readonly string[], done: (found: readonly boolean[]) => void): void {
    if (shas.every((sha) => this.find(sha) !== null)) return done(shas.map(() => true));
    this.#topics.ask<readonly boolean[]>("script.exists", shas, (answers) =>
      done(shas.map((_, i) => answers.some((found) => found[i]))),
    );
  }

  flush(done: () => void): void {
    this.#topics.ask("script.flush", null, done);
  }

  #load(source: unknown): boolean {
    const script = source instanceof Uint8Array && this.add(byteString(source));
    if (typeof script !== "object") return false;
    this.#evaluated.delete(script.sha);
    this.#loaded.set(script.sha, script);
    return true;
  }

  #evict(scripts: Map<string, Script>): void {
    for (const script of scripts.values()) {
      if (this.byteCount <= CACHE_BYTES_MAX) return;
      scripts.delete(script.sha);
      this.byteCount -= sizeOf(script);
    }
  }
}

function sizeOf({ main }: Script): number {
  return ENTRY_BYTES + main.source.ownBytes;
}

function compiled(sha: string, source: string): Script | string {
  const start = source.startsWith("#!") ? source.indexOf("\n") : 0;
  if (start < 0 || start > FIRST_LINE_BYTES_MAX) return "ERR Invalid script shebang";
  const flags = start === 0 ? null : flagsIn(source.slice(0, start));
  if (typeof flags === "string") return flags;
  try {
    return { sha, source, flags, main: compile(source.slice(start), "user_script") };
  } catch (cause) {
    if (cause instanceof LuaError) return `ERR Error compiling script (new function): ${cause.value}`;
    throw cause;
  }
}

function flagsIn(line: string): readonly string[] | string {
  const [engine, ...options] = line.trim().split(/\s+/);
  if (engine !== "#!lua") return `ERR Unexpected engine in script shebang: ${engine}`;
  const other = options.find((option) => !option.startsWith("flags="));
  if (other !== undefined) return `ERR Unknown lua shebang option: ${other}`;
  const flags = options.flatMap((option) => option.slice("flags=".length).split(","));
  const unknown = flags.find((flag) => !FLAGS.has(flag));
  return unknown === undefined ? flags : `ERR Unexpected flag in script shebang: ${unknown}`;
}

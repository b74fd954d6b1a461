/** Random pipelines, in which plain commands, scripts and MULTI follow each other. */
import type { Random } from "../../../src/core/random.ts";
import { CALL, times } from "./counted-node.ts";

const KEYS_MAX = 6;
/** A small letter stands for a key of its type, x for any key, # for a number and @ for a document. */
// biome-ignore format: a list
export const COMMANDS = [
  "SET s @", "SET s @", "SET s # NX", "SET s # GET", "SET x # PXAT 9000000000000", "SET s no-json", "GET x", "GET s",
  "INCR s", "APPEND s #", "GETDEL s", "MGET s x s", "MSET s # s @", "DEL x x", "RENAME s x", "RENAME l l", "ADD s 1",
  "PEXPIREAT x 9000000000001", "PERSIST x", "JSON.SET s $.id #", "HSET h # @", "HDEL h #", "HLEN x", "RPUSH l # #",
  "LPOP l", "LRANGE l 0 -1", "LMOVE l l LEFT RIGHT", `RPUSH l ${"long".repeat(500)}`,
];

/** Calls the commands between the semicolons of its arguments. It has tabs, because the test splits at spaces. */
export const SEVERAL = `local replies, words = {}, {} for _, word in ipairs(ARGV) do
  if word == ';' then replies[#replies + 1] = redis.pcall(unpack(words)) words = {} else words[#words + 1] = word end
end return replies`.replace(/\s+/g, "\t");

/** A script that calls one command. It mostly declares the key. */
export function scriptOf(random: Random, command: string): string {
  return `EVAL ${CALL.replace("call", "pcall")} ${random.chance(0.3) ? "0" : `1 ${command.split(" ")[1]}`} ${command}`;
}

/** Each entry is a command, or a MULTI with its commands. */
export function pipelineOf(random: Random, commands: readonly string[] = COMMANDS): string[][] {
  const keyCount = random.pick([1, 2, KEYS_MAX]);
  const word = (letter: string): string => {
    if (letter === "#") return String(random.below(4));
    if (letter === "@") return `{"${random.chance(0.1) ? "bad" : "id"}":${random.below(4)}}`;
    return (letter === "x" ? random.pick([..."shl"]) : letter) + random.below(keyCount);
  };
  const plain = (): string => random.pick(commands).replace(/(?<= )[shlx#@](?= |$)/g, word);
  const several = (): string => `EVAL ${SEVERAL} 0 ${times(3, () => [`${plain()} ;`]).join(" ")}`;
  const entry = (): string[] => {
    if (random.chance(0.2)) return [several()];
    if (random.chance(0.3)) return [scriptOf(random, plain())];
    return random.chance(0.1) ? ["MULTI", plain(), plain(), "EXEC"] : [plain()];
  };
  return [[scriptOf(random, "GET s0")], ...times(random.between(5, 40), () => [entry()])];
}

/** The keys that `pipelineOf` uses. */
export const KEYS: string[] = times(KEYS_MAX, (i) => [`s${i}`, `h${i}`, `l${i}`]);

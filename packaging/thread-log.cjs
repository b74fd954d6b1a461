/**
 * Writes log lines in the format of pino, for the shard threads of a bundled application. Such a thread cannot load
 * packages, and its code is committed, so it cannot contain pino either.
 */
const LEVELS = { debug: 20, info: 30, warn: 40, error: 50 };

const withBigints = (_, value) => (typeof value === "bigint" ? JSON.rawJSON(String(value)) : value);

module.exports = ({ base }, output) => {
  const writer = (level) => (fields, msg) => {
    output.write(`${JSON.stringify({ level, time: Date.now(), ...base, ...fields, msg }, withBigints)}\n`);
  };
  return Object.fromEntries(Object.entries(LEVELS).map(([name, level]) => [name, writer(level)]));
};

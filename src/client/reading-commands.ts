/**
 * The commands of `bucket.call` that only read, which the guards of a transaction must not take for writes. The client
 * cannot import the node's table of commands, so a test compares the two.
 */
export const READING_COMMANDS: ReadonlySet<string> = new Set(
  `bitcount, bitfield_ro, bitpos, dump, geodist, geohash, geopos, georadius_ro, georadiusbymember_ro, geosearch,
  get, getbit, getrange, hexists, hexpiretime, hget, hgetall, hkeys, hlen, hmget, hpexpiretime, hpttl, hrandfield,
  hscan, hstrlen, httl, hvals, jget, json.arrindex, json.arrlen, json.get, json.objkeys, json.objlen, json.strlen,
  json.type, lindex, llen, lpos, lrange, object encoding, pfcount, scard, sdiff, sinter, sintercard, sismember,
  smembers, smismember, srandmember, sscan, strlen, sunion, xinfo consumers, xinfo groups, xinfo stream, xlen,
  xpending, xrange, xread, xrevrange, zcard, zcount, zdiff, zinter, zintercard, zlexcount, zmscore, zrandmember,
  zrange, zrangebylex, zrangebyscore, zrank, zrevrange, zrevrangebylex, zrevrangebyscore, zrevrank, zscan, zscore,
  zunion`.split(/,\s+/),
);

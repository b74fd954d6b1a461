/**
 * The largest example of each RESP command, by its claim (claims.ts). Commands before a semicolon only prepare it.
 * stored-data.ts describes the keys and the words with a dollar sign. An example that would destroy a key uses a copy.
 */

import { PORT_MODULES } from "../../src/node/port-modules.ts";
import type { CommandInfo } from "../../src/server/command-api/command-info.ts";
import { commandTable } from "../../src/server/commands.ts";
import type { Examples } from "./claims.ts";

export const COMMANDS: readonly CommandInfo[] = commandTable(PORT_MODULES).entries;

/** Examples that are separated by commas or lines. */
const list = (text: string): string[] => text.trim().split(/\s*[,\n]\s*/);
const onCopy = (key: string, text: string): string[] => list(text).map((one) => `COPY ${key} copy REPLACE; ${one}`);
const formsOf = ({ forms, subcommands }: CommandInfo) => forms ?? subcommands;
const HELP = COMMANDS.filter((row) => formsOf(row).some(({ name }) => name === "help")).map(
  ({ name }) => `${name} HELP`,
);

const CONTROL = list(`
  MULTI, MULTI; DISCARD, UNWATCH, BEGIN, BEGIN; ROLLBACK, SELECT 1, USE spare
  BUCKET LIST, BUCKET HOTKEYS $bucket, BUCKET CREATE new, BUCKET ALTER new HISTORY 1h, BUCKET QUOTA new
  BUCKET MOVE none SPREAD, GROWTH PLAN 1024, GROWTH START 0, GROWTH STATUS, GROWTH CANCEL
  BUCKET NUMBER new 9, BUCKET SCHEMA LIST new, BUCKET DROP new
  PING $long, ECHO $long, QUIT, RESET, TIME, POST, HOST:, HELLO 3, AUTH nobody wrong, READ MODE lease, READ LEVEL, WRITE LEVEL
  SNAPSHOT TAKE 100, SNAPSHOT RENEW none, SNAPSHOT RELEASE none, TRUST
  CLIENT ID, CLIENT GETNAME, CLIENT SETNAME a, CLIENT SETINFO LIB-NAME a, CLIENT INFO, CLIENT LIST, CLIENT KILL ID 99999
  CLIENT REPLY ON, CLIENT NO-EVICT ON, CLIENT NO-TOUCH ON, CLIENT UNBLOCK 99999, CLIENT PAUSE 0, CLIENT UNPAUSE
  CLIENT TRACKING OFF, CLIENT TRACKINGINFO, CLIENT GETREDIR, CLIENT CACHING YES
  SUBSCRIBE a, PSUBSCRIBE a*, UNSUBSCRIBE, PUNSUBSCRIBE, PUBSUB CHANNELS, PUBSUB NUMSUB a, PUBSUB NUMPAT
  PUBSUB SHARDCHANNELS, PUBSUB SHARDNUMSUB a
  COMMAND COUNT, COMMAND LIST, COMMAND INFO, COMMAND DOCS, COMMAND GETKEYS GET a, COMMAND GETKEYSANDFLAGS GET a, HELP
  CONFIG GET *, CONFIG SET scriptStallMs 50, CONFIG UNSET scriptStallMs, CONFIG RESETSTAT, CONFIG REWRITE
  MEMORY DOCTOR, MEMORY STATS, MEMORY PURGE, SCRIPT FLUSH, SCRIPT EXISTS a, SCRIPT KILL, SCRIPT LOAD return
  FUNCTION FLUSH, FUNCTION LIST, FUNCTION KILL, FUNCTION LOAD a, FUNCTION RESTORE a
  FUNCTION DELETE a, FUNCTION DUMP, FUNCTION STATS
  SENTINEL GET-MASTER-ADDR-BY-NAME mymaster, SENTINEL MASTERS, SENTINEL MASTER mymaster, SENTINEL REPLICAS mymaster
  SENTINEL SLAVES mymaster, SENTINEL SENTINELS mymaster, SENTINEL CKQUORUM mymaster
  WAIT 0 0, WAITAOF 0 0 0, LASTSAVE, SAVE, BGSAVE, BGREWRITEAOF, SHUTDOWN, READONLY, READWRITE, ASKING
  CLUSTER INFO, CLUSTER NODES, CLUSTER SLOTS, CLUSTER SHARDS, CLUSTER MYID, CLUSTER MYSHARDID, CLUSTER KEYSLOT a
  CLUSTER REPLICAS none, CLUSTER SLAVES none
  MODULE LIST, LATENCY LATEST, LATENCY HISTORY a, LATENCY RESET, LATENCY DOCTOR, DEBUG HELP, INFO everything, MONITOR
  SLOWLOG GET -1, SLOWLOG LEN, SLOWLOG RESET, REPORT FIGURES, REPORT DAY, REPORT SLOW, REPORT EVENTS, REPORT SETTINGS
  MEMBER LIST, MEMBER SHARDS, MEMBER ADD n1 none, MEMBER REMOVE none, MEMBER TRANSFER 0 none, MEMBER REPLICAS 0
  BACKUP RUNS, BACKUP TOPOLOGY, BACKUP REPORT none, BACKUP PIN 1000, BACKUP RENEW none 1, BACKUP RELEASE none
  BACKUP USERS KEEP none, BACKUP REPLACE none 0, BACKUP RIGHTS, BACKUP CLUSTERS, BACKUP ORIGINS none none
  USER LIST, USER INFO none, USER RIGHTS, USER ADD none PASSWORD, USER SET none, USER DEL none, USER UNLOCK none
  USER PASSWORD old new, ROLE LIST, ROLE INFO none, ROLE ADD none GRANT, ROLE SET none GRANT, ROLE DEL none
  TOKEN ISSUE none 1, TOKEN REVOKE none, TOKEN ROTATE, TOKEN LIST
  ACL WHOAMI, ACL USERS, ACL LIST, ACL CAT, ACL GETUSER none, ACL SETUSER none wrong, ACL DELUSER none
  ACL DRYRUN none GET a, ACL LOG
`);

const SMALL = list(`
  STRLEN long, TYPE long, TTL long, PTTL long, EXPIRETIME long, PEXPIRETIME long, PERSIST long, SETNX long a
  GETBIT long 7, BITFIELD_RO long GET u8 0, WATCH long, BEGIN; LOCK SHARED long, RANDOMKEY
  OBJECT ENCODING hash, OBJECT FREQ none, OBJECT IDLETIME long, OBJECT REFCOUNT long, MEMORY USAGE hash
  INCR counter, DECR counter, INCRBY counter 2, DECRBY counter 2, INCRBYFLOAT float 0.5, PFADD sketch a
  PFCOUNT sketch, PFMERGE sketch sketch, SSUBSCRIBE a, SUNSUBSCRIBE a, SWAPDB 1 2
  HLEN hash, HEXISTS hash $name, HSTRLEN hash $name, HSETNX hash $name a, HINCRBY hash count 1
  HINCRBYFLOAT hash float 0.5, LLEN list, LSET list 0 $value, SCARD set, SISMEMBER set $value, SMOVE set set $value
  ZCARD zset, ZSCORE zset $value, ZRANK zset $value, ZREVRANK zset $value, ZINCRBY zset 0 $value
  ZCOUNT zset -inf +inf, ZLEXCOUNT zset - +, GEODIST zset $value $value
  XLEN stream, XSETID stream 999999-0, XINFO GROUPS stream, XINFO CONSUMERS stream readers
  XGROUP DESTROY stream new; XGROUP CREATE stream new 0, XGROUP SETID stream new 1
  XGROUP CREATECONSUMER stream new ann, XGROUP DESTROY stream new
  USE ledger; ROOT, USE ledger; LEDGER INFO, USE ledger; LEDGER BLOCK 0, USE ledger; LEDGER BLOCKS 0 1000
  LOCKS, LIST BUCKETS, FT._LIST, MEMBER ROOTS ledger, BACKUP PROBE $pin - $bucketId
`);

const READS = list(`
  GET long, GETRANGE long 0 -1, SUBSTR long 0 -1, JGET long text, JSON.GET long, JSON.MGET $keys $, MGET $keys
  JSON.TYPE long, JSON.OBJKEYS long, JSON.OBJLEN long, JSON.STRLEN long text, JSON.ARRLEN long $.*, JSON.ARRINDEX long $.* 1
  DUMP hash, DUMP long, VERSIONS long, KEYS *, SCAN 0 COUNT 100000, BEGIN; RANGE doc: LIMIT 10000
  READ AT linearizable GET long, MULTI; GET long; EXEC
  HGET hash $name, HMGET hash $names, HKEYS hash, HVALS hash, HGETALL hash, HRANDFIELD hash -$count WITHVALUES
  HTTL hash FIELDS $count $names, HPTTL hash FIELDS $count $names, HEXPIRETIME hash FIELDS $count $names
  HPEXPIRETIME hash FIELDS $count $names, HSCAN hash 0 COUNT 10000, LINDEX list 0, LRANGE list 0 -1
  SMEMBERS set, SINTER set set, SUNION set set, SDIFF set none, SRANDMEMBER set -$count, SSCAN set 0 COUNT 10000
  SMISMEMBER set $values, ZMSCORE zset $values, ZRANDMEMBER zset -$count WITHSCORES, ZSCAN zset 0 COUNT 10000
  ZRANGE zset 0 -1 WITHSCORES, ZREVRANGE zset 0 -1, ZRANGEBYSCORE zset -inf +inf, ZREVRANGEBYSCORE zset +inf -inf
  ZRANGEBYLEX zset - +, ZREVRANGEBYLEX zset + -, ZUNION 1 zset, ZINTER 1 zset, ZDIFF 1 zset
  GEOPOS zset $values, GEOHASH zset $values, GEOSEARCH zset FROMMEMBER $value BYRADIUS 99 km WITHCOORD
  GEORADIUS_RO zset -180 -85 99 km, GEORADIUSBYMEMBER_RO zset $value 99 km, SORT_RO list ALPHA
  XRANGE stream - +, XREVRANGE stream + -, XREAD STREAMS stream 0, XINFO STREAM stream FULL COUNT 0
  XPENDING stream readers - + $count
  EVAL $script 1 list, EVAL_RO $script 1 list, SCRIPT LOAD $script; EVALSHA $sha 1 list
  SCRIPT LOAD $script; EVALSHA_RO $sha 1 list
  FUNCTION LOAD REPLACE $library; FCALL f 1 list, FUNCTION LOAD REPLACE $library; FCALL_RO f 1 list
  ZSCAN zset 0 COUNT 10000 NOSCORES, FT.SEARCH docs * LIMIT 0 $count, USE ledger; LEDGER RECORDS 0 1000, USE ledger; PROVE long
  FT.SEARCH docs $range LIMIT 0 $count, BACKUP READ $pin - $bucketShard $bucketId
`);

const WORK = [
  ...list(`
    FLUSH, MERGE, EXISTS $keys, TOUCH $keys, DBSIZE, BUCKET INFO $bucket, BITCOUNT long, BITPOS long 0, FT.INFO docs
    LPOS list none, SINTERCARD 2 set set, ZINTERCARD 1 zset, SET a $short; LCS a a IDX, PUBLISH a $long, SPUBLISH a $long
    MEMBER CHECK, MEMBER REPAIR, SET copy $long, SETEX copy 999 $long, PSETEX copy 999999 $long
    USE ledger; ADD $fresh $long
    MSETEX $count $pairs EX 999, MSETEX $count $pairs XX KEEPTTL, SET copy $long; DELIFEQ copy $long
    SET copy $long; SET copy $long IFEQ $long
    MSET $pairs, DEL $copies; MSETNX $pairs, MSET $pairs; DEL $copies, MSET $pairs; UNLINK $copies
    BITOP NOT copy long, COPY zset copy REPLACE, RESTORE copy 0 $dump REPLACE, BEGIN; SET copy $long; COMMIT
    SINTERSTORE copy set set, SUNIONSTORE copy set set, SDIFFSTORE copy set none, ZRANGESTORE copy zset 0 -1
    ZUNIONSTORE copy 1 zset, ZINTERSTORE copy 1 zset, ZDIFFSTORE copy 1 zset
    GEOSEARCHSTORE copy zset FROMMEMBER $value BYRADIUS 99 km, SORT list ALPHA STORE copy
    DEL copy; HSET copy $fields, DEL copy; HMSET copy $fields, DEL copy; LPUSH copy $values, DEL copy; RPUSH copy $values
    DEL copy; SADD copy $values, DEL copy; ZADD copy $scores, DEL copy; GEOADD copy $places, DEL copy; XADD copy * $fields
    FT.CREATE made ON JSON PREFIX 1 doc:000 SCHEMA $.n AS n NUMERIC
    FT.CREATE dropped ON JSON PREFIX 1 doc:0000 SCHEMA $.n AS n NUMERIC; FT.DROPINDEX dropped
  `),
  ...onCopy(
    "long",
    `APPEND copy a, SETRANGE copy 1 a, SETBIT copy 7 1, BITFIELD copy SET u8 0 1, JSON.SET copy $.n 2, JSON.DEL copy $.n
    JSON.MSET copy $.n 2
    JSON.FORGET copy $.n, EXPIRE copy 999, PEXPIRE copy 999999, EXPIREAT copy 9999999999, PEXPIREAT copy 9999999999999
    RENAME copy renamed, DEL renamed; RENAMENX copy renamed, MOVE copy 3`,
  ),
  ...onCopy(
    "hash",
    `HDEL copy $names, HEXPIRE copy 999 FIELDS $count $names, HPEXPIRE copy 999999 FIELDS $count $names
    HEXPIREAT copy 9999999999 FIELDS $count $names, HPEXPIREAT copy 9999999999999 FIELDS $count $names
    HEXPIRE copy 999 FIELDS $count $names; HPERSIST copy FIELDS $count $names, HSETEX copy EX 999 FIELDS $count $fields`,
  ),
  ...onCopy("list", "LPUSHX copy $values, RPUSHX copy $values, LINSERT copy AFTER none a, LREM copy 0 $value"),
  ...onCopy("list", "LTRIM copy -10 -1"),
  ...onCopy("set", "SREM copy $values"),
  ...onCopy("zset", "ZREM copy $values, ZREMRANGEBYRANK copy 0 -11, ZREMRANGEBYSCORE copy 10 +inf"),
  ...onCopy("zset", "ZREMRANGEBYLEX copy ($value +"),
  ...onCopy(
    "stream",
    "XTRIM copy MAXLEN 10, XDEL copy $ids, XACK copy readers $ids, XGROUP DELCONSUMER copy readers ann",
  ),
];

const TAKES = [
  ...list("GEORADIUS zset -180 -85 99 km, GEORADIUSBYMEMBER zset $value 99 km, SORT list ALPHA"),
  ...onCopy(
    "long",
    "JSON.NUMINCRBY copy $.n 1, JSON.SET copy $.n []; JSON.ARRAPPEND copy $.n 1, GETDEL copy, GETEX copy EX 999, GETSET copy a, SET copy a GET, SET copy a IFEQ $long GET",
  ),
  ...onCopy(
    "long",
    `JSON.MERGE copy $.n 2, JSON.NUMMULTBY copy $.n 2, JSON.CLEAR copy $.n, JSON.STRAPPEND copy text "a"
    JSON.SET copy $.n true; JSON.TOGGLE copy $.n, JSON.SET copy $.n []; JSON.ARRINSERT copy $.n 0 1
    JSON.SET copy $.n [1]; JSON.ARRPOP copy $.n, JSON.SET copy $.n [1]; JSON.ARRTRIM copy $.n 1 0`,
  ),
  ...onCopy(
    "list",
    "LPOP copy $count, RPOP copy $count, LMPOP 1 copy LEFT COUNT $count, BLMPOP 1 1 copy LEFT COUNT $count",
  ),
  ...list(`
    BLPOP copy 1, BRPOP copy 1, LMOVE copy copy LEFT RIGHT, BLMOVE copy copy LEFT RIGHT 1, RPOPLPUSH copy copy
    BRPOPLPUSH copy copy 1
  `).map((one) => `DEL copy; RPUSH copy $long; ${one}`),
  ...list("BZPOPMIN copy 1, BZPOPMAX copy 1").map((one) => `DEL copy; ZADD copy 1 $long; ${one}`),
  ...onCopy("hash", "HGETEX copy EX 999 FIELDS $count $names, HGETDEL copy FIELDS $count $names"),
  ...onCopy("set", "SPOP copy $count"),
  ...onCopy(
    "zset",
    "ZPOPMIN copy $count, ZPOPMAX copy $count, ZMPOP 1 copy MIN COUNT $count, BZMPOP 1 1 copy MIN COUNT $count",
  ),
  ...onCopy(
    "stream",
    `XREADGROUP GROUP readers ann STREAMS copy 0, XCLAIM copy readers bob 0 $ids
    XAUTOCLAIM copy readers bob 0 0 COUNT $count`,
  ),
];

/** These are well-formed only inside a backup, and store no more than their request has. */
export const RESTORING_EXAMPLES: readonly string[] = ["RESTORERECORD $fresh $long", "RESTORECOLLECTION $fresh $long"];

export const COMMAND_EXAMPLES: Examples<string> = {
  control: [...HELP, ...CONTROL, ...RESTORING_EXAMPLES],
  small: SMALL,
  read: READS,
  work: WORK,
  take: TAKES,
};

/** These remove the data of all other examples, so they run last. */
export const EMPTYING_EXAMPLES: Examples<string> = { work: ["FLUSHDB", "FLUSHALL"] };

/** The names of all commands, and of each subcommand behind its command. */
export function commandNames(): string[] {
  return COMMANDS.flatMap((row) =>
    formsOf(row).length === 0 ? [row.name] : formsOf(row).map(({ name }) => `${row.name} ${name}`),
  );
}

/** The command that an example is about. */
export function subjectOf(example: string): { readonly name: string; readonly row: CommandInfo } {
  const [first, second] = example.split("; ").at(-1)!.toLowerCase().split(" ");
  const row = COMMANDS.find(({ name }) => name === first);
  if (row === undefined) throw new Error(`the example "${example}" has an unknown command`);
  if (formsOf(row).length === 0) return { name: first!, row };
  return { name: `${first} ${second}`, row: row.subcommands.find(({ name }) => name === second) ?? row };
}

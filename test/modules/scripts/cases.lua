-- One script on each line. KEYS is a, b and ARGV is 1, two. record.ts stores what Redis replies to them.
-- Language
return {1 + 2 * 3 ^ 2, -2 ^ 2, 2 ^ 3 ^ 2, 7 % -3, -7 % 3, "10" + 1, 1 .. 2, not 1 == 2, 0x10, 1e2, .5 * 4, -"2"}
return {nil or 1, false and 1, 1 and 2, "a" < "b", "a" >= "ab", 1 ~= 1, "1" == 1, #"abc", #{1, nil, 3}, 2 > 1}
local a, b, c = 1, 2 a, b = b, a local t, i = {}, 1 i, t[i] = 2, 5 return {a, b, tostring(c), t[1], i}
local x = 5 x = x > 9 and 1 or x local t = 1 t = {t, k = t} return {x, t[1], t.k}
local function f(...) return select('#', ...), ... end return {(f(1, 2)), f(), f(7, 8)}
local function f(a, ...) local b, c = ... return {a, b, tostring(c), k = 1, ...} end return f(1, 2)
local f = {} for i = 1, 3 do f[i] = function() i = i + 1 return i end end return {f[1](), f[1](), f[3]()}
local function new(n) return function() return function() n = n + 1 return n end end end local a = new(1) return {a()(), a()(), new(7)()()}
local r = {} for i = 10, 1, -4 do r[#r + 1] = i end for i = "1", 2, 0.5 do local x x = (x or 0) + i r[#r + 1] = x * 2 end return r
local n = 0 repeat local m = n n = n + 1 until m == 3 while true do for i = 1, 9 do break end n = n + 1 if n > 6 then break end end return n
local x = 1 do local x = x + 1 end if x == 2 then return 'a' elseif x == 1 then return 'b' else return 'c' end
local function down(n) if n == 0 then return 'end' end return down(n - 1) end return down(30000)
local function deep() return 1 + deep() end return deep()
local o = {p = {v = 3}} function o.p:add(n) return self.v + #n end return {o.p:add"ab", o.p:add{1}}
return {'\65\t\\\'"\0001\255', [==[a]]b]==]} --[[ long ]] -- short
local t = {} for i = 30, 1, -1 do t[i] = i t['k' .. i] = i end local l, n = #t, 0 for k, v in pairs(t) do n = n + v t[k] = nil end t.x = 1 return {l, n, next(t)}
local t = {__proto__ = 1, constructor = 2} return {t.__proto__, t.constructor, tostring(t.toString), tostring(("").constructor)}
local m = {} for _, e in ipairs{'add', 'sub', 'mul', 'div', 'mod', 'pow', 'unm', 'concat', 'call', 'tostring'} do m['__' .. e] = function() return e end end local t = setmetatable({}, m) return {t + 1, 1 - t, t * t, t / 1, t % 1, t ^ 1, -t, 'a' .. t, t(), tostring(t)}
local m = {__eq = function() return 1 end, __lt = function(a, b) return a[1] < b[1] end} local a, b = setmetatable({1}, m), setmetatable({2}, m) return {a == b, a ~= b, a < b, a >= b, a == {}, rawequal(a, b)}
local t = setmetatable({}, {__index = setmetatable({a = 1}, {__index = function(_, k) return k end}), __newindex = function(t, k, v) rawset(t, k, v * 2) end}) local v = 2 t.c = v return {t.a, t.b, t.c, v, rawget(t, 'a')}
local t = {} t.__index = t return setmetatable(t, t).x
local t = setmetatable({}, {__metatable = 'mine'}) return {getmetatable(t), pcall(setmetatable, t, {})}
local c = coroutine.create(function(a) local b = coroutine.yield(a + 1, coroutine.status(coroutine.running())) return b * 2 end) return {{coroutine.resume(c, 1)}, coroutine.status(c), {coroutine.resume(c, 5)}, {coroutine.resume(c)}}
local r = {} for v in coroutine.wrap(function() for i = 1, 3 do coroutine.yield(redis.call('incr', 'n' .. i)) end end) do r[#r + 1] = v end return r
return {coroutine.resume(coroutine.create(function() error('inside') end))}
return {loadstring('return 1 + ...')(2), select(2, loadstring('x x')), select(2, pcall(loadstring('error("e")', '=name')))}
local parts = {'return ', '7'} return load(function() return table.remove(parts, 1) end)()
-- Errors
return +
if true then
local 1
return "open
return 1x
x
break
return 1 return 2
return function() return ... end
for i do end
local t return t.x
local t = {} t.a.b = 1
local t = {} t:nothing()
local u return (function() return 1 + u end)()
return 'a' .. {}
return ARGV[2] + 1
return ARGV[1] < 2
return {} <= {}
return #5
return {[0/0] = 1}
for i = 1, 'x' do end
error('mine')
error('plain', 0)
error()
error({err = 'MINE code'})
assert(false, 'why')
return {{pcall(error, {7})}, {pcall(error, 'e')}, {pcall(string.rep)}, {xpcall(function() error('e') end, string.upper)}}
return ('x'):rep({})
return tonumber()
return unpack({}, 1, 1e9)
-- Sandbox
return io
return process
x = 1
string.len = nil
rawset(_G, 'x', 1)
setmetatable(_G, nil)
getmetatable(_G).__index = nil
getmetatable('').__index.len = nil
table.insert(redis, 1)
-- Numbers and strings
return table.concat({0.1, 1/3, 1e14, 99999999999999, 1e15 + 0.5, -1.5e-7, 2^53, 1/0, 123456.789e300, 5e-324, 10^23, 0.0001}, ' ')
local r = {} for i, s in ipairs{' 1 ', '0x1F', '1e', '', '.5', '5.', '1 2', '-inf', '0b1', '0x.8p1', '+3'} do r[i] = tostring(tonumber(s)) end return r
return {tonumber('ff', 16), tonumber('zz', 36), tostring(tonumber('8', 8)), select(-1, 1, 2), unpack({1, 2, 3}, 2)}
return string.format('%5d|%-5d|%05d|%+d|%.3d|%x|%#X|%o|%c|%5.2s|%%|%d', 1, 2, -3, 4, 5, 255, 255, 8, 65, 'abc', 2^53)
return string.format('%.0f %.0f %.2f %f %e %g %g %G %08.3f %.17g %#g %.20f %.1g', 2.5, 3.5, 0.125, 1e22, 0, 1e-5, 100000, 1e20, -3.14159, 0.1, 1, 0.1, 9.5)
return string.format('%q', 'a"\n\r\0\\')
return string.format('%y', 1)
return string.format('%d')
local s = 'Hello\233' return {s:sub(2, -2), s:sub(0), s:sub(-100, 2), s:sub(9), s:upper(), s:lower(), s:reverse(), s:rep(2), s:len(), string.char(0, 255), s:byte(-2, 100)}
return {{('a.b'):find('.', 1, true)}, {('abc'):find('(b)()')}, {('abc'):find('', 10)}, {('abc'):find('^b')}, {('abc'):find('^b', -2)}, {('aab'):find('ab')}}
return {('  x y '):match('^%s*(.-)%s*$'), ('f(a(b))c'):match('%b()'), ('THE (q) x'):match('%f[%l]%a+'), ('a]-'):match('[]-]+'), ('"a" b'):match('(["\'])(.-)%1')}
local r = {} for k, v in ('a=1, b=22'):gmatch('(%w+)=(%d*)') do r[#r + 1] = k .. v end for w in ('a,,b'):gmatch('[^,]*') do r[#r + 1] = w end return r
return {{('abc'):gsub('', '-')}, {('ab cd'):gsub('(%w)(%w)', '%2%1%0%%', 1)}, {('abc'):gsub('.', {a = 1, b = false})}, {('abc'):gsub('b*', string.upper)}, {('aaa'):gsub('^a', 'b')}}
local all, r = '', {} for i = 0, 255 do all = all .. string.char(i) end for c in ('acdlpsuwxzAS'):gmatch('.') do r[#r + 1] = select(2, all:gsub('%' .. c, '')) end return r
math.randomseed(1) local p, r = {'a', 'b*', '.-', '(a+)', '[ab]?', '(.*)', '()', '%f[b]', '[^a]+'}, {} for i = 1, 400 do local s, q = '', '' for j = 1, 8 do s = s .. string.char(math.random(97, 99)) end for j = 1, 3 do q = q .. p[math.random(#p)] end r[i] = table.concat({s:find(q)}, ',') .. s:gsub(q, '<%1>') end return redis.sha1hex(table.concat(r))
return {{pcall(string.match, 'a', '[a')}, {pcall(string.match, 'a', '%')}, {pcall(string.match, 'a', '(a')}, {pcall(string.gsub, 'a', 'a', '%2')}}
return table.concat({math.floor(-1.5), math.ceil(1.2), math.fmod(-7, 3), math.max(1, '3', 2), math.min(2, 1), math.ldexp(3, 4), math.deg(math.pi), math.sqrt(2), math.modf(3.7), math.frexp(8)}, ' ')
local t = {3, 1, 2} table.insert(t, 9) table.insert(t, 1, 7) local x = table.remove(t, 2) table.sort(t) return {t, x, table.getn(t), table.maxn{[9] = 1}, table.remove({})}
local t, u = {'b', 'c', 'a'}, {} for i = 1, 20 do u[i] = i * 7 % 11 end table.sort(t) table.sort(u, function(a, b) return a > b end) return table.concat(t) .. table.concat(u, ',')
return table.concat({1, {}})
-- Libraries
return {bit.band(255, 15, 6), bit.bor(1, 2), bit.bxor(5, 1), bit.bnot(0), bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-16, 2), bit.rol(0x80000001, 1), bit.ror(1, 1), bit.bswap(0x01020304), bit.tobit(2^32 + 2.5), bit.tohex(255), bit.tohex(-1, -2)}
return cjson.encode({1, 0.1, 'a/"\n\1\127\200', true, cjson.null, {}, {a = {1, nil, 3}}, {[1.5] = 1}, 2^53})
local t = cjson.decode(' {"a": [1, -2.5e1, null, false], "b": "\\u00e9\\ud83d\\ude00\\n\\/"} ') return {t.a[2], t.a[3] == cjson.null, #t.a, t.b, type(cjson.null)}
local r = {} for i, s in ipairs{'', '{', '[1,]', '{"a" 1}', '[1 2]', 'x', '"a', '"\\x"', '"\\ud800"', '1 true', '{1:2}'} do r[i] = select(2, pcall(cjson.decode, s)) end return r
local t = {} t[1] = t return {{pcall(cjson.encode, t)}, {pcall(cjson.encode, {[100] = 1})}, {pcall(cjson.encode, 1/0)}, {pcall(cjson.encode, type)}, {pcall(cjson.decode, ('['):rep(2000))}}
return cmsgpack.pack(1, 200, 70000, 2^40, -1, -33, -129, -2^31 - 1, 0.5, 0.1, nil, true, ('x'):rep(40), {}, {1, {a = 2}}, {[2] = 1})
local s = cmsgpack.pack(-200, 2^40, {1, 'two', {k = 0.25}}) return {cjson.encode{cmsgpack.unpack(s)}, {cmsgpack.unpack_one(s)}, {cmsgpack.unpack_limit(s, 5, 3)}, {pcall(cmsgpack.unpack, '\221\255\255\255\255')}, {pcall(cmsgpack.unpack, '\193')}}
local f = '>bH<i3!4lfdsBc0xc2' local s = struct.pack(f, -1, 513, -2, 2^40, 2, 3, 'text', 2, 'ab', 'cde') return {s, struct.size('!bdh'), struct.unpack(f, s)}
return struct.unpack('i', 'ab')
-- Replies and commands
return {KEYS, ARGV, 3.9, -3.9, 1e30, true, false, type, {ok = 'a\r\nb'}, {err = 'E x'}, nil, 'lost'}
return {{double = 0.1}, {big_number = '12'}, {map = {k = {1}}}, {set = {m = true}}, {verbatim_string = {format = 'md', string = 'x'}}}
redis.setresp(3) return {true, false, tostring(redis.call('get', 'none'))}
return {redis.error_reply('MY text'), redis.error_reply('word'), redis.error_reply('-X y'), redis.status_reply('FINE'), redis.status_reply(1), redis.replicate_commands(), redis.log(redis.LOG_DEBUG, 'x')}
return {redis.call('set', 'a', 0.1), redis.call('get', 'a'), redis.call('mset', 'b', 2^53, 'c', 1e20), redis.call('mget', 'b', 'none', 'c'), redis.call('type', 'a'), redis.call('del', 'a', 'other', 'b'), redis.call('ping'), redis.call('echo', '\255')}
redis.call('set', 'a', 1, 'ex', 100) redis.call('rename', 'a', 'c') return {redis.call('ttl', 'c'), redis.call('msetnx', 'd', 1, 'c', 2), redis.call('expire', 'c', 0), redis.call('exists', 'c'), redis.call('publish', 'news', 'x')}
redis.call('set', 'a', 'text') return {redis.pcall('incr', 'a'), {pcall(redis.call, 'incr', 'a')}, redis.pcall(), redis.pcall('get'), redis.pcall('nosuch'), redis.pcall('get', {}), redis.pcall('multi'), redis.pcall('eval', '', 0), redis.pcall('select', 99)}
redis.call('set', 'a', 'text') return redis.call('incr', 'a')
redis.call('mset', 'p:1', 1, 'p:2', 1, 'q', 1) redis.call('del', 'p:2') return {redis.call('keys', 'p:*'), redis.call('scan', 0, 'match', 'q'), redis.call('dbsize')}
return redis.call('bitfield', 'a', 'overflow', 'sat', 'set', 'u8', 0, -5, 'get', 'u8', 0)

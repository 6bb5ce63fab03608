return 1
return all(nil, true, false, 1.5, "a\0b\n\"q\"", {1, 2, x = 3})
return {KEYS[1], KEYS[2], ARGV[1], ARGV[2], ARGV[3], #KEYS, #ARGV}
return all(KEYS, ARGV)
local a, b, c = 1, 2 return all(a, b, c)
local a, b = (function() return 1, 2, 3 end)() return all(a, b)
local function f(...) return ... end return all(f(), f(1, nil), (f(1, 2)), f(1, nil, 3))
local function f(a, b, ...) return select('#', ...), b, ... end return all(f(1, 2, 3, 4), f(1), f(1, 2, nil, nil))
local function f(...) return arg.n, arg[1] end return all(f(5, 6, 7))
local function f(...) local x = ... return arg end return all(f(5, 6, 7))
local t = {} for i = 1, 10 do t[i] = i end return all(t, #t)
local t = {} for i = 10, 1, -1 do t[#t + 1] = i end return all(t)
local t = {} for i = 1, 2, 0.25 do t[#t + 1] = i end return all(t)
for i = 1, 10, 0 do return i end return 'none'
for i = 'a', 2 do end
for i = 1, {} do end
for i = 1, 2, {} do end
for i = '1', '3' do return all(i) end
local s = 0 for i, v in ipairs({1, 2, nil, 4}) do s = s + v end return s
local t = {} for k, v in pairs({a = 1, b = 2, c = 3, d = 4, e = 5, 1, 2, 3}) do t[#t + 1] = k end return all(t)
for k in nil do end
for k in 5 do end
local i = 0 while true do i = i + 1 if i > 5 then break end end return i
local i = 0 repeat local j = i i = i + 1 until j > 5 return i
local i = 0 repeat if i == 3 then break end i = i + 1 until false return i
local fs = {} for i = 1, 3 do fs[i] = function() i = i + 1 return i end end return all(fs[1](), fs[1](), fs[2](), fs[3]())
local x = 1 local function f() x = x + 1 return x end f() x = 10 return all(f(), x)
local function f(a) return function() a = a + 1 return a end end local g, h = f(1), f(10) return all(g(), g(), h())
local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end return fib(15)
local function loop(n) if n == 0 then return 'done' end return loop(n - 1) end return loop(100000)
local function loop(n) if n == 0 then return 0 end return 1 + loop(n - 1) end return loop(15000)
local function f() return f() + 1 end return f()
local function f() return 1 + f() end f()
local a = {} a.b = {c = function(self, x) return x end} return a.b:c(7)
local a, b, i, t = 1, 2, 1, {} a, b = b, a i, t[i] = i + 1, 20 return all(a, b, i, t)
local t = {1, 2, 3} local i = 1 i, t[i] = 3, i return all(t)
return all(1 + 2, 7 - 10, 3 * 4, 7 / 2, 7 % 3, -7 % 3, 7 % -3, 5.5 % 2, 2 ^ 10, 2 ^ 0.5, -2 ^ 2, 2 ^ 3 ^ 2)
return all("10" + 5, "0x10" + 0, " 5 " * "2", 10 .. 20, 1.5 .. "x")
return all(1 / 0, -1 / 0, 0 / 0, -(0 / 0), 5 % 0, 5 % math.huge, -5 % math.huge)
return all(1 == 1, 1 == "1", "a" == "a", nil == false, 0 == -0, {} == {}, 0 / 0 == 0 / 0)
return all(1 < 2, 2 <= 2, "a" < "b", "a" < "B", "" < "a", "a\0b" < "a\0c", 3 > 2, 3 >= 4, "Z" >= "a")
return all(not nil, not 0, not "", nil and 1, false or 2, 1 and 2, nil or false, false and nil, 1 or error("no"))
return all(#"abc", #"", #{1, 2, 3}, #{1, 2, nil, 4}, #{nil, 2}, #{nil, nil, 3}, #{n = 1}, -"2", - -2)
local t = {1, 2, 3, 4, 5} t[3] = nil local a = #t t[5] = nil return all(a, #t)
local t = {} t[1] = 1 t[2] = 2 t[4] = 4 return all(#t, t)
local t = {} t[4] = 4 t[2] = 2 t[1] = 1 return all(#t, t)
local t = {} for i = 1, 20 do t[i] = i end for i = 1, 20, 2 do t[i] = nil end return all(#t, t)
local t = {} for i = 1, 20 do t[i] = i end for i = 10, 20 do t[i] = nil end t.x = 1 t.y = 2 return all(#t, t)
local t = {1, 2, 3, [10] = 10, [4] = 4, x = 1, [2.5] = 2, [true] = 3, [-1] = 0} return all(#t, t)
local t = {[1] = 'a', 'b', [2] = 'c'} return all(t)
local t = {(function() return 1, 2, 3 end)(), (function() return 1, 2, 3 end)()} return all(t, #t)
local t = {((function() return 1, 2, 3 end)())} return all(t)
local t = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, nil, 19, nil} return all(#t)
local t = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, nil, 19} return all(#t)
local t = {} for i = 1, 60 do t['k' .. i] = i end for i = 1, 60, 3 do t['k' .. i] = nil end t.new = 1 return all(t)
local t = {} for i = 1, 30 do t[i * 7] = i end return all(t, #t)
local t = {} for i = 1, 30 do t[i / 4] = i end return all(t, #t)
local t = {} for i = -5, 5 do t[i] = i end return all(t, #t)
local t = {a = 1, b = 2} for k in pairs(t) do t[k] = nil end return all(t, next(t))
return all(1e15, 1e14, 123456789012345, 0.1, 1e100, 1e-5, 100000, 2 ^ 53, 1 / 3) .. tostring(1 / 3) .. tostring(1e14) .. tostring(1e15) .. tostring(-1e14)
return tostring(3) .. tostring(-0) .. tostring(0.1 + 0.2) .. tostring(1e300 * 1e10) .. tostring(12345678901234) .. tostring(123456789.5)
return all(0x10, 0xff, 1e2, .5, 5., 3e-2)
return all('\65\066\0067', "\z", '\a\b\f\v\t', [[a
return all([==[x]]y]==], [[]], "tab\9")
-- comments --[[ here ]] do not
return 1 --[[ a ]] + --[==[ b ]==] 2 -- end
return 1;
do return 5 end
local t = setmetatable({}, {__index = function(t, k) return k .. '!' end}) return all(t.x, t[1], rawget(t, 'x'))
local t = setmetatable({}, {__index = {a = 1}}) return all(t.a, t.b)
local t = setmetatable({}, {__newindex = function(t, k, v) rawset(t, k, v * 2) end}) t.x = 4 t.x = 5 return all(t)
local o = {} local t = setmetatable({}, {__newindex = o}) t.x = 4 return all(t, o)
local m = {} m.__add = function(a, b) return 'add' end m.__sub = function() return 'sub' end m.__mul = function() return 'mul' end m.__div = function() return 'div' end m.__mod = function() return 'mod' end m.__pow = function() return 'pow' end m.__unm = function() return 'unm' end m.__concat = function() return 'cat' end local t = setmetatable({}, m) return all(t + 1, 1 + t, t - t, t * 2, t / 2, t % 2, t ^ 2, -t, t .. 'x', 'x' .. t, 1 .. t)
local m = {__len = function() return 5 end} return #setmetatable({1}, m)
local m = {__eq = function() return true end, __lt = function() return true end, __le = function() return false end} local a, b = setmetatable({}, m), setmetatable({}, m) return all(a == b, a ~= b, a < b, a <= b, a > b, a >= b, a == 1)
local m = {__lt = function() return true end} local a, b = setmetatable({}, m), setmetatable({}, m) return all(a <= b, a >= b)
local t = setmetatable({}, {__call = function(self, a, b) return a, b, type(self) end}) return all(t(1, 2))
local t = setmetatable({}, {__tostring = function() return 'me' end}) return tostring(t)
local t = setmetatable({}, {__tostring = function() return 5 end}) return tostring(t)
local t = setmetatable({}, {__metatable = 'locked'}) return all(getmetatable(t), try(setmetatable, t, {}))
local t = setmetatable({}, {}) return all(getmetatable('').__index == string, getmetatable(t) ~= nil, getmetatable(1))
return all(("x"):rep(3), ("abc"):upper(), #("abc"):sub(2))
return all(try(function() local a = nil a.x = 1 end))
return all(try(function() local a = nil return a.x end))
return all(try(function() local a = {} return a.x.y end))
return all(try(function() local a = {} return a.x.y.z end))
return all(try(function() local a = {} a.x.y = 1 end))
return all(try(function() local a = {} a[nil] = 1 end))
return all(try(function() local a = {} a[0 / 0] = 1 end))
return all(try(function() local a = {} return a[nil] end))
return all(try(function() local a = {} a.b.c() end))
return all(try(function() local a = {} a.b() end))
return all(try(function() local a = {} a:b() end))
return all(try(function() local a a() end))
return all(try(function() local a = 5 a:x() end))
return all(try(function() ("x"):nope() end))
return all(try(function() string.nope() end))
return all(try(function() return 1 + nil end))
return all(try(function() local x return x + 1 end))
return all(try(function() local x return 1 + x end))
return all(try(function() local x = {} return x.a + 1 end))
return all(try(function() local x = {} return 1 - x.a end))
return all(try(function() local x = {} return -x end))
return all(try(function() local x = {} return -x.y end))
return all(try(function() return {} + 1 end))
return all(try(function() return "a" + 1 end))
return all(try(function() local x = "a" return x + 1 end))
return all(try(function() local x return x .. "a" end))
return all(try(function() local x return "a" .. x end))
return all(try(function() local x = {} return "a" .. x.b .. "c" end))
return all(try(function() return "a" .. {} end))
return all(try(function() return 1 < "2" end))
return all(try(function() return "1" < 2 end))
return all(try(function() return {} < {} end))
return all(try(function() return nil < 1 end))
return all(try(function() return nil > 1 end))
return all(try(function() return nil >= 1 end))
return all(try(function() return 1 <= nil end))
return all(try(function() return #nil end))
return all(try(function() local x return #x end))
return all(try(function() local x = 5 return #x end))
local up return all(try(function() return up.x end))
local up return all(try(function() up() end))
local up return all(try(function() return up + 1 end))
local t = {} return all(try(function() return t[1].x end))
local t = {} local i = 1 return all(try(function() return t[i].x end))
local t = {} local i = 1 return all(try(function() return t[i]() end))
local t = setmetatable({}, {__index = function(t, k) return t[k + 1] end}) return all(try(function() return t[1] end))
local a, b = {}, {} setmetatable(a, {__index = b}) setmetatable(b, {__index = a}) return all(try(function() return a.x end))
local a, b = {}, {} setmetatable(a, {__newindex = b}) setmetatable(b, {__newindex = a}) return all(try(function() a.x = 1 end))
x = 1
return x
return _G.x
rawset(_G, 'x', 1)
redis = nil
redis.call = nil
string.x = 1
KEYS = nil
KEYS[1] = 'changed' KEYS.x = 1 return all(KEYS)
return all(KEYS)
table.insert(string, 1)
setmetatable(_G, nil)
getmetatable(_G).__index = nil
getmetatable('').__index = nil
getmetatable('').x = 1
local t = _G return t.nosuch
return type(print) 
return rawget(_G, 'print') == nil and rawget(_G, 'setfenv') == nil and rawget(_G, 'require') == nil and rawget(_G, 'io') == nil
local t = {} t.x = t return all(t.x.x == t)
return all(_VERSION)
local function f(a) return a, debug end return 1
local x <const> = 1
return 1 + 
if 1 then
local function f() end return all(f())
local t = {} t[1.0] = 'a' t[2 ^ 53] = 'b' return all(t[1], t[2 ^ 53], t[2 ^ 53 + 1])
local s = '' for i = 1, 300 do s = s .. i end return #s
local t = {10, 20, 30, nil, 50} return all(unpack(t))
local a = {} for i = 1, 100 do a[#a + 1] = i * i end local s = 0 for _, v in ipairs(a) do s = s + v end return s
local t = {f = function() return 1, 2 end} return all(t.f(), (t.f()), t.f())
if nil then return 1 elseif false then return 2 elseif 0 then return 3 else return 4 end
if nil then return 1 elseif false then return 2 else return 4 end
local a = {b = {c = {d = 5}}} return a.b.c.d + a['b']['c']['d']
local n = 0 for i = 1, 3 do for j = 1, 3 do if j == 2 then break end n = n + 1 end end return n
local t = {} t.a, t.b = 1 return all(t)
local f = loadstring('return ... ') return all(f(1, 2))
return all(loadstring('x ='))
return all(loadstring('x = = 1', 'name'))
return all(loadstring('\n\nx = = 1', '@name'))
return all(loadstring('a = ', '=name'))
return all(loadstring(('x'):rep(100) .. ' = = 1'))
return all(pcall(loadstring('local a return a.b')))
return all(pcall(loadstring('error("x")', 'chunk')))
return all(load(function() return nil end))
local n = 0 local f = load(function() n = n + 1 return ({'return ', '1', '+1'})[n] end) return f()
return all(try(load, 5))
local function t(a, b, n) local f, e = loadstring('local x = 1 return ' .. a:rep(n) .. '1' .. b:rep(n)) return f and 'fine' or e end return all(t('(', ')', 150), t('(', ')', 210), t('x+', '', 5000), t('x..', '', 150), t('x..', '', 210), t('{', '}', 150), t('{', '}', 210), t('-', '', 150):sub(1, 4), t('not ', '', 210))
local function t(s) local f, e = loadstring(s) return f and 'fine' or e end return all(t(('do '):rep(150) .. ('end '):rep(150)), t(('do '):rep(250) .. ('end '):rep(250)), t(('if 1 then '):rep(250) .. ('end '):rep(250)), t('if 1 then ' .. ('elseif 1 then '):rep(1000) .. ' end'), t('return ' .. ('function() return '):rep(120) .. '1' .. (' end'):rep(120)))
local s = 'local a0' for i = 1, 250 do s = s .. ',a' .. i end return all(bad(s), bad('return function() ' .. s .. ' end'))
local s = '' for i = 1, 70 do s = s .. 'local a' .. i .. ' ' end s = s .. 'return function() return a1' for i = 2, 70 do s = s .. '+a' .. i end return bad(s .. ' end')
local s = 'a1' for i = 2, 250 do s = s .. ',a' .. i end return bad(s .. ' = 1')
local a = {} a.f = function(...) return select('#', ...) end return all(a.f(nil, nil), a['f'](1), a.f(unpack({}, 1, 3)))
return all(bad('return 1,'), bad('local'), bad('local 1'), bad('local function'), bad('function a.b.1()'), bad('for'), bad('for a'), bad('for a,b = 1'), bad('for 1'), bad('repeat'), bad('\nrepeat\nx()\n'), bad('\nwhile 1 do\nx()\n'))
return all(bad('x()('), bad('x'), bad('x.y'), bad('x.'), bad('x:y'), bad('x,y'), bad('x,y()=1'), bad('(x)=1'), bad('x()=1'), bad('1=1'), bad('{}'), bad('(x'), bad('x\n(1)'), bad('return x\n(1)'))
return all(bad('return {1 2}'), bad('return {a=}'), bad('return {[1]}'), bad('return {[1=2}'), bad('function(a,) end'), bad('return function(a,) end'), bad('return function(..., a) end'), bad('return function(1) end'), bad('return function(a b) end'))
return all(bad('return ~1'), bad('a ~ b'), bad('return "\\'), bad('return "a\nb"'), bad('return [=[a'), bad('return [=a'), bad('--[[ x'), bad('--[==[ x ]]'), bad('return 1..2'), bad('return 1e'), bad('return 1.2.3'), bad('return 0xg'), bad('@'), bad('$x'), bad('return \200'))
return all(bad('return "\\999"'), bad('return "\\10a"'), bad('return "\\'), bad('return break'), bad('break'), bad('while 1 do local f = function() break end end'), bad('end'), bad('return ... '), bad('return function() return ... end'), bad('x = function() end end'))
return all(bad('#x'), bad('#!/bin/lua\nreturn 1'), bad(''), bad(';'), bad('x();;'), bad('return;'), bad('return;;'), bad('do return end return'), bad('local x = 1 = 2'))
local function f(...) local t = arg local x = {...} return t, #x end local function g(...) return arg.n end local function h(...) return type(arg) end return all(f(1, 2), g(1, nil), h())
local a = {} function a:deep(n) if n > 0 then return self:deep(n - 1) else return 101 end end return all(a:deep(30000), string.gfind == string.gmatch)
local t = {} for i = 1, 30 do t[i] = i end t[31] = {(';'):rep(3), [2] = 'x', 'y', ['k' .. 1] = 1} return all(t)
local t = {1, 2, 3, [2] = 'b', [4] = 'd', 4, x = 1, unpack({5, 6, 7})} return all(t, #t)
local function g(...) local a, b, c = 1, 2, 3 return a + b + c + select('#', ...) end local function f(...) local x, y = 10, 20 local n = g(...) local m = g(...) return x, y, n, m, ... end return all(f(1, 2, 3))
local function g(...) local a, b, c = 7, 8, 9 return ... end local function f(...) local x = 10 g(...) return x, ... end return all(f(1, 2, 3), (f(4)))
local co = coroutine.wrap(function(...) local a = 1 local function h(...) local p, q, r = 7, 8, 9 return ... end while true do a = a + select('#', h(coroutine.yield(a, a))) end end) local function k(...) local p, q, r, s = 1, 2, 3, 4 return p + q + r + s + select('#', ...) end return all(k(co(1)), k(co(2, 3)), k(co(4, 5, 6)), co())
local function deep(n) if n == 0 then return 1, 2, 3, 4, 5 end return (function(...) local a, b, c, d, e, f, g, h = 9, 9, 9, 9, 9, 9, 9, 9 return ... end)(deep(n - 1)) end local r = {} for n = 1, 200 do r[n] = all(deep(n)) end return redis.sha1hex(table.concat(r)) .. r[200]
local function sum(...) local s, a, b, c = 0, 1, 2, 3 for i = 1, select('#', ...) do s = s + select(i, ...) end return s, ... end local function deep(n, ...) local a, b = n, n if n == 0 then return sum(...) end local r = {sum(deep(n - 1, n, ...))} return a == b and r[1], n, a end local r = {} for n = 1, 60 do r[n] = all(deep(n)) end return table.concat(r, ',')
local t = {1, 2, 3, 4, [0] = 1, a = 1, b = 1, c = 1, d = 1} for i = 1, 200 do t['k' .. i] = 1 end for i = 0, 70 do t[5 * 2 ^ i] = 1 end return #t

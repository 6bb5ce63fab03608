-- A local variable is read when its operator runs.
local n local function f() n = 10 return 3 end local r = {} n = 1 r[1] = n + f() n = 1 r[2] = n - f() n = 1 r[3] = n * f() n = 1 r[4] = n / f() n = 1 r[5] = n % f() n = 1 r[6] = n ^ f() n = 1 r[7] = n .. f() return all(r)
local n local function f() n = 3 return 3 end local r = {} n = 1 r[1] = n == f() n = 1 r[2] = n ~= f() n = 1 r[3] = n < f() n = 5 r[4] = n <= f() n = 5 r[5] = n > f() n = 1 r[6] = n >= f() return all(r)
local n local function f() n = 10 return 1 end local r = {} n = 1 r[1] = (n) + f() n = 1 r[2] = (true and n) + f() n = 1 r[3] = (nil or n) + f() n = 1 r[4] = (n or 5) + f() n = 1 r[5] = -n + f() n = 1 r[6] = n + 0 + f() n = 1 r[7] = n + (0 + f()) n = 1 r[8] = (r and n) + f() return all(r)
local n = 1 local function f() n = 10 return 1 end local function g() return n + f() end return all(g(), n, f(), {n, f()})
local t = {1} local function f() t = {2} return 1 end return t[f()]
local t, old = {} old = t local function f() t = {} return 1 end t.x = f() local mid = t t[f()] = 2 return all(old, mid, t)
local t, k = {}, 'a' local function f() k = k .. 'b' return 1 end t[k] = f() t[k .. ''] = f() return all(t, {[k] = f()})
local t, k, x = {}, 'a' local old = t local function f() t, k = {}, 'b' return 1, 2 end t[k], x = f() return all(old, t, x)
local t, k = {}, 'a' local old = t local function f() t, k = {}, 'b' return 1, 'c' end t[k], k = f() return all(old, t, k)
local t, k = {}, 'a' local function f() k = 'b' return 'c', 1 end k, t[k] = f() return all(t, k)
local n = 1 local t = setmetatable({}, {__index = function() n = 10 return 1 end}) return n + t.x
local function g() return 1 end local function f() function g() return 2 end end return all(g(f()), g == (f() or g))
local n = 1 local function f() n = {} return 1 end return n + f()
local r = {} for i = 0.1, 1, 0.3 do r[#r + 1] = i end for i = 1e-20, 2 do r[#r + 1] = i end for i = 1, 2, 1 / 0 do r[#r + 1] = i end return all(r)
-- xpcall returns false and one value, whatever its handler does.
return all(xpcall(error, function() error('again') end))
return all(xpcall(error, function() end)) .. all(xpcall(error, function() return 1, 2, 3 end))
return all(xpcall(error, nil)) .. all(xpcall(error, 1)) .. all(xpcall(error, setmetatable({}, {__call = function() return 1 end}))) .. all(xpcall(function() return 1, 2 end, nil))
local n = 0 return all(xpcall(function() error('a', 0) end, function(e) n = n + 1 if n < 5 then error(e .. n, 0) end return e end))
return all(xpcall(error, error)) .. all(xpcall(nil, function(e) return e end))
local function f() return 1 + f() end return all(xpcall(f, function(e) return e end))
return all(coroutine.resume(coroutine.create(function() return xpcall(error, function() coroutine.yield() end) end)))
-- The arguments of a library function count toward the limit of its results.
local r = {} for n = 7995, 8001 do local t = {} for i = 1, n do t[i] = i end r[#r + 1] = all((pcall(unpack, t)), (pcall(unpack, t, 1)), (pcall(unpack, t, 1, n)), (pcall(string.byte, ('x'):rep(n), 1, n))) end return r
return all(try(unpack, {1}, 2 ^ 32 + 1, 1), try(unpack, {}, 2 ^ 31 - 1, 2 ^ 31 - 1), try(unpack, {}, -2 ^ 31, 2 ^ 31 - 1))
-- The iterator of a for loop is called like a metamethod.
return try(coroutine.wrap(function() for _ in function() coroutine.yield() end do end end))
return try(coroutine.wrap(function() for _ in coroutine.yield do end end))
return try(coroutine.wrap(function() for i in coroutine.wrap(function() coroutine.yield(1) end) do coroutine.yield(i) end end))
local function f(n) if n > 0 then for _ in f, n - 1 do end end end return all(try(f, 150), try(f, 250))

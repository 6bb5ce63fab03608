-- Returns a row for each schedule, with its name and the two fields that hold its state.

local reply = {}
for _, field in ipairs(call('HKEYS', state)) do
	local name = string.match(field, '^repeat:(.*)')
	if name then
		local last, current = unpack(call('HMGET', state, field, 'schedule:' .. name))
		table.insert(reply, {'name', name, 'last', last, 'current', current})
	end
end
return reply

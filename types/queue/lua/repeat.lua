-- Reads the two fields that hold the state of a schedule. If ARGV has more than the schedule's name, and the fields
-- still have their old values, the script replaces them. It then also adds the job whose arguments end ARGV, if any.
--
-- The reply is one row: the time, the resulting fields, whether they were updated, and whether the job was a duplicate.

local name, oldLast, oldCurrent, newLast, newCurrent, jobID = unpack(ARGV)
local lastField = 'repeat:' .. name
local currentField = 'schedule:' .. name

local last = call('HGET', state, lastField) or ''
local current = call('HGET', state, currentField) or ''
if last ~= oldLast or current ~= oldCurrent then
	return {{'now', now, 'last', last, 'current', current}}
end

-- The job comes first, so that the schedule stays due if the job cannot be added.
local duplicate = jobID ~= nil and addJob(unpack(ARGV, 6)) ~= nil
call('HSET', state, lastField, newLast, currentField, newCurrent)
return {{'now', now, 'last', newLast, 'current', newCurrent, 'updated', true, 'duplicate', duplicate}}

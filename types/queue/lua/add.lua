-- Adds jobs. ARGV has the seven arguments of addJob for each.
--
-- The reply has a row for each duplicate, with its id and that of the existing job. It is nil if there is none.

local duplicates
for i = 1, #ARGV, 7 do
	local existing = addJob(unpack(ARGV, i, i + 6))
	if existing then
		duplicates = duplicates or {}
		table.insert(duplicates, {'id', ARGV[i], 'existing', existing})
	end
end
return duplicates

-- Encodes and decodes the state of a key, which gcra.go describes. This file is prepended to the other scripts.

local magic = 0xB7C1
local stateFormat = '<HddI4f'
local replyFormat = '<Hddd' -- also that of a state without a limit
local stateSize = 26

-- decodeState returns the time of the write, the debt, its fraction, the interval, and whether the key had waiters. The
-- last two are nil if the state has no limit. All are nil if the string is not a state.
local function decodeState(stored, unit)
	if #stored ~= stateSize then
		return nil
	end
	local storedMagic, writtenAt, debt, word, interval = struct.unpack(stateFormat, stored)
	if storedMagic ~= magic then
		return nil
	end
	if interval < 512 then
		local _, _, _, frac = struct.unpack(replyFormat, stored)
		return writtenAt, debt, frac
	end
	local waiters = word % 2
	return writtenAt, debt, (word - waiters) / 2 * unit, interval, waiters == 1
end

-- encodeState returns a state. frac must be a multiple of unit.
local function encodeState(writtenAt, debt, frac, unit, capacity, interval)
	local waiters = debt > capacity and 1 or 0
	return struct.pack(stateFormat, magic, writtenAt, debt, frac / unit * 2 + waiters, interval)
end


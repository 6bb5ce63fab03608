-- Is prepended to the scripts that run several write commands.

-- Errors are returned, not raised, so that they have the text of the command's own error.
local function failed(reply)
	return type(reply) == 'table' and reply.err
end

-- runAll runs a list of write commands, and returns the error of the first that fails, or nil. A script is not rolled
-- back, so it first checks the permissions, which Redis can do from 7.0.
local function runAll(commands)
	for _, command in ipairs(commands) do
		if redis.acl_check_cmd and not redis.acl_check_cmd(unpack(command)) then
			return redis.error_reply("NOPERM this user has no permissions to run the '" .. command[1] .. "' command")
		end
	end
	for _, command in ipairs(commands) do
		local reply = redis.pcall(unpack(command))
		if failed(reply) then
			return reply
		end
	end
	return nil
end


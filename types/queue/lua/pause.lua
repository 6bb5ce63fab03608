-- Pauses the queue if its argument is 1, and otherwise resumes it.

local pause = ARGV[1] == '1'

call('DEL', paused) -- also before SET, for a full store
if pause then
	call('SET', paused, now)
else
	redis.pcall('PUBLISH', ready, '')
end

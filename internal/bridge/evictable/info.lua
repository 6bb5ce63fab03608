-- Returns the sections memory and cluster of INFO, or nothing if the server hides them. Managed services allow INFO,
-- unlike CONFIG.

-- A denied command would appear in the server's ACL LOG, on which operators alert. Redis 6 cannot check first.
if redis.acl_check_cmd and not redis.acl_check_cmd('INFO', 'memory') then
	return ''
end
return redis.call('INFO', 'memory') .. redis.call('INFO', 'cluster')

#!lua flags=no-writes
-- Returns 1 if the user may pass the keys in ARGV to a read-only script, and otherwise null. Redis 6 cannot tell.

return not redis.acl_check_cmd or redis.acl_check_cmd('EVALSHA_RO', '', #ARGV, unpack(ARGV))

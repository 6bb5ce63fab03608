#!lua flags=no-writes
-- Returns 1 if the user may pass the keys in ARGV to a read-only script, and otherwise null.

return redis.acl_check_cmd('EVALSHA_RO', '', #ARGV, unpack(ARGV))

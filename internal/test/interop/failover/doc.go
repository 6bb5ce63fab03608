// Package failover tests that redis-py, ioredis, node-redis and asynq follow a cluster of reside-cluster processes
// through a failover and through the replacement of all its nodes. It has no other code.
//
// The scripts .ci/node and .ci/python install the clients. With RESIDE_LONG=1 and the flag -compare, the same scenarios
// also run on a Redis Cluster, and -v prints how each client fared.
package failover

# Usage: client.py primary|replica host:port...
# For each key on stdin, it prints the results of INCR and of a following GET, or an error.
import sys

from redis.cluster import ClusterNode, LoadBalancingStrategy, RedisCluster

read_from, *addrs = sys.argv[1:]
cluster = RedisCluster(
    startup_nodes=[ClusterNode(host, int(port)) for host, port in (addr.split(":") for addr in addrs)],
    load_balancing_strategy=LoadBalancingStrategy.ROUND_ROBIN_REPLICAS if read_from == "replica" else None,
)
for line in sys.stdin:
    key = line.strip()
    try:
        print(cluster.incr(key), int(cluster.get(key) or 0), flush=True)
    except Exception as e:
        print(repr(e), flush=True)

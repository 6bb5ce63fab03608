// Package cluster tests package store/cluster with real processes. It has only tests and benchmarks, which need Linux.
//
// The test binary runs itself as each node, and controls it over standard input and output. The flag -rounds sets the
// number of faults in TestChaos, and -keys the size of the keyspace in the tests of restarts and in BenchmarkFailover.
//
// TestDeployments and TestUpgradeAndRollback take minutes, and run only if -keys is given. The flag -deployments
// selects the scenarios of the former. The latter builds the commit that -release names.
//
// If the environment variable RESIDE_NODE_PROFILES names a directory, each node that is not killed writes a CPU profile
// there.
package cluster

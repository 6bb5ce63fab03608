// Package cluster embeds a node of a cluster.
package cluster

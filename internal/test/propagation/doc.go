// Package propagation tests that real replicas reach a store's state with the commands of package propagate. It has
// tests only.
package propagation

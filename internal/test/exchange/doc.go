// Package exchange tests that Reside and real servers exchange data. It has tests only. The prefix of a file names its
// subject:
//
//   - rdb: they read each other's RDB files and the payloads of DUMP.
//   - aof: a store imports Redis's append-only files.
//   - propagate: real replicas reach a store's state with the commands of package propagate.
package exchange

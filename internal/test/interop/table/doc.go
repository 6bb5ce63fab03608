// Package table tests package types/table on every kind of store, on replicas and full servers, and under kills. It has
// only tests.
package table

// Package interop runs real Redis clients against Reside and against a real redis-server. Each client has one table
// of cases, with the same assertions for both servers. It is a separate module, so that the clients stay out of the
// library's go.mod.
package interop

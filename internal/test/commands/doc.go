// Package commands tests the commands of package command through a store and a server. It has tests only.
//
// In the directory of package command, they would make go test compile the store and the server a second time.
package commands

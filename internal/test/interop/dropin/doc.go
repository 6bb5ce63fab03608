// Package dropin compares store/miniredis with the original miniredis. The tests are outside that module, because
// go mod tidy in a project that uses it as a replacement would follow their imports.
package dropin

//go:build !unix

package server

// infoCPU writes nothing, because CPU times are not available on this system.
func infoCPU(*report) {}

package vfs

import (
	"slices"
	"syscall"
)

// networkTypes lists the types that statfs(2) reports for network file systems.
var networkTypes = []uint32{
	0x6969,     // NFS
	0xff534d42, // CIFS
	0xfe534d42, // SMB2 and later
	0x00c36400, // CephFS
}

// onNetwork reports whether dir is known to be on a network file system.
func onNetwork(dir string) bool {
	var s syscall.Statfs_t
	return syscall.Statfs(dir, &s) == nil && slices.Contains(networkTypes, uint32(s.Type))
}

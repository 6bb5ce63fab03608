package vfs

import (
	"fmt"
	"hash/fnv"
	"os"
	"sync"
	"sync/atomic"
)

// A Fingerprint distinguishes a file from its copies, also after a restart or on another machine. A field is 0 if the
// system does not provide it.
type Fingerprint struct {
	inode, birth uint64 // stored on the volume
	boot, device uint64 // identify the running system, and the volume in it
}

// FingerprintOf returns the fingerprint of f. Faults neither counts this operation nor makes it fail.
func FingerprintOf(f File) (Fingerprint, error) {
	switch f := f.(type) {
	case *osFile:
		return osFingerprint(f.file)
	case *faultyFile:
		return FingerprintOf(f.file)
	case *memFile:
		return Fingerprint{inode: f.node.inode, boot: f.mem.boot}, nil
	}
	return Fingerprint{}, nil
}

// ParseFingerprint is the inverse of Fingerprint.String.
func ParseFingerprint(s string) (p Fingerprint, err error) {
	_, err = fmt.Sscanf(s, "%x-%x-%x-%x", &p.inode, &p.birth, &p.boot, &p.device)
	return p, err
}

// String returns p as one word.
func (p Fingerprint) String() string {
	return fmt.Sprintf("%x-%x-%x-%x", p.inode, p.birth, p.boot, p.device)
}

// SameFile reports whether p and q belong to the same file, or to that file in a clone of its whole volume. Only equal
// fingerprints rule out a clone.
func (p Fingerprint) SameFile(q Fingerprint) bool {
	if p.birth == 0 || q.birth == 0 {
		return p.inode == q.inode
	}

	// New volumes begin with the same inode numbers, and FAT, FUSE and sandboxes may assign new ones at each mount.
	isRemounted := p.boot != q.boot || p.device != q.device
	return p.birth == q.birth && (p.inode == q.inode || isRemounted)
}

// memIDs numbers the files and the boots of all Mems.
var memIDs atomic.Uint64

func osFingerprint(f *os.File) (Fingerprint, error) {
	inode, device, err := fileNumbers(f)
	return Fingerprint{inode, birthTime(f), bootID(), device}, err
}

// bootID returns a hash of bootName.
var bootID = sync.OnceValue(func() uint64 {
	name, err := bootName()
	if err != nil {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write(name) // never fails
	return h.Sum64()
})

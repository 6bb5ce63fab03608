package vfs

import (
	"fmt"
	"hash/fnv"
	"sync"
)

// A Fingerprint distinguishes a file from its copies, also after a restart or on another machine. A field is 0 if the
// system does not provide it.
type Fingerprint struct {
	Inode, Birth uint64 // stored on the volume
	Boot, Device uint64 // identify the running system, and the volume in it
}

// FingerprintOf returns the fingerprint of f, or the zero value unless f has the method Fingerprint.
func FingerprintOf(f File) (Fingerprint, error) {
	if f, ok := f.(interface{ Fingerprint() (Fingerprint, error) }); ok {
		return f.Fingerprint()
	}
	return Fingerprint{}, nil
}

// ParseFingerprint is the inverse of Fingerprint.String.
func ParseFingerprint(s string) (p Fingerprint, err error) {
	_, err = fmt.Sscanf(s, "%x-%x-%x-%x", &p.Inode, &p.Birth, &p.Boot, &p.Device)
	return p, err
}

// String returns p as one word.
func (p Fingerprint) String() string {
	return fmt.Sprintf("%x-%x-%x-%x", p.Inode, p.Birth, p.Boot, p.Device)
}

// SameFile reports whether p and q belong to the same file, or to that file in a clone of its whole volume. Only equal
// fingerprints rule out a clone.
func (p Fingerprint) SameFile(q Fingerprint) bool {
	if p.Birth == 0 || q.Birth == 0 {
		return p.Inode == q.Inode
	}

	// New volumes begin with the same inode numbers, and FAT, FUSE and sandboxes may assign new ones at each mount.
	isRemounted := p.Boot != q.Boot || p.Device != q.Device
	return p.Birth == q.Birth && (p.Inode == q.Inode || isRemounted)
}

// Fingerprint implements FingerprintOf.
func (f *osFile) Fingerprint() (Fingerprint, error) {
	inode, device, err := fileNumbers(f.file)
	return Fingerprint{inode, birthTime(f.file), bootID(), device}, err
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

//go:build unix

package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// copyPermissions gives file the mode of the file named replaced, so that the same users can read it. It also copies
// the owner and group if the process is allowed to.
func copyPermissions(dir dirHandle, file, replaced string) {
	old, err := dir.Stat(replaced)
	if err != nil || !old.Mode().IsRegular() {
		return
	}
	f, err := dir.OpenFile(file, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	_ = f.Chmod(old.Mode().Perm()) // before copyOwner gives the file away
	copyOwner(f, old)
	_ = f.Close() // nothing was written
}

// An ownedFile is an *os.File or a namedFile.
type ownedFile interface {
	Stat() (fs.FileInfo, error)
	Chmod(mode fs.FileMode) error
	Chown(uid, gid int) error
}

// A namedFile is a file that cannot be opened. If another user replaces it with a link, root confines the changes.
type namedFile struct {
	root *os.Root
	name string
}

func (f namedFile) Stat() (fs.FileInfo, error)   { return f.root.Lstat(f.name) }
func (f namedFile) Chmod(mode fs.FileMode) error { return f.root.Chmod(f.name, mode) }
func (f namedFile) Chown(uid, gid int) error     { return f.root.Lchown(f.name, uid, gid) }

// RestrictSocket gives the new socket at path the permissions and the owner of a new file in its directory.
func RestrictSocket(path string) error {
	root, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	socket := namedFile{root, filepath.Base(path)}
	if err := socket.Chmod(0o600); err != nil {
		return err
	}
	inheritAccess(root, socket)
	return nil
}

// copyOwner gives f the owner and the group of another file, as far as the process is allowed to.
func copyOwner(f ownedFile, other fs.FileInfo) {
	if uid, gid := ownerOf(other); f.Chown(uid, gid) != nil {
		_ = f.Chown(-1, gid) // allowed if the process is in that group
	}
}

func ownerOf(info fs.FileInfo) (uid, gid int) {
	s := info.Sys().(*syscall.Stat_t)
	return int(s.Uid), int(s.Gid)
}

// inheritAccess keeps the new file or directory f usable for the users of dir, who could replace it anyway. If root
// creates f in another user's directory, that user becomes its owner. If dir is shared through its group, that group
// gets the owner's permissions. A sticky directory, such as /tmp, passes nothing on.
func inheritAccess(dir dirHandle, f ownedFile) {
	parent, err := dir.Stat(".")
	if err != nil || parent.Mode()&fs.ModeSticky != 0 {
		return
	}
	uid, gid := ownerOf(parent)
	shared := parent.Mode()&0o020 != 0 && (parent.Mode()&fs.ModeSetgid != 0 || uid != os.Geteuid() || gid != os.Getegid())
	if shared && f.Chown(-1, gid) == nil {
		if info, err := f.Stat(); err == nil {
			_ = f.Chmod(info.Mode() | info.Mode()&0o700>>3)
		}
	}
	if os.Geteuid() == 0 && uid != 0 {
		copyOwner(f, parent)
	}
}

// inheritDirAccess calls inheritAccess for the new directory at path.
func inheritDirAccess(path string) {
	if f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0); err == nil {
		inheritAccess(pathDir(filepath.Dir(path)), f)
		_ = f.Close() // nothing was written
	}
}

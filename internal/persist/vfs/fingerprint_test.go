package vfs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFingerprintSurvivesRenameButNotCopy(t *testing.T) {
	root := t.TempDir()
	fingerprint := func(dir, name string) Fingerprint {
		d, err := OS(filepath.Join(root, dir))
		require.NoError(t, err)
		f, err := d.Open(name)
		require.NoError(t, err)
		defer func() { require.NoError(t, f.Close()) }()
		p, err := FingerprintOf(f)
		require.NoError(t, err)
		return p
	}
	require.NoError(t, os.Mkdir(filepath.Join(root, "a"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(root, "a", "new"), []byte("text"), 0o600))
	original, err := ParseFingerprint(fingerprint("a", "new").String())
	require.NoError(t, err)

	require.NoError(t, os.Rename(filepath.Join(root, "a", "new"), filepath.Join(root, "a", "file")))
	require.NoError(t, os.Chmod(filepath.Join(root, "a", "file"), 0o660))
	require.Equal(t, original, fingerprint("a", "file"))

	require.NoError(t, os.CopyFS(filepath.Join(root, "b"), os.DirFS(filepath.Join(root, "a"))))
	require.False(t, original.SameFile(fingerprint("b", "file")))
}

func TestSameFile(t *testing.T) {
	p := Fingerprint{Inode: 1, Birth: 2, Boot: 3, Device: 4}
	for q, want := range map[Fingerprint]bool{
		{1, 2, 9, 9}: true,  // on another machine
		{1, 0, 9, 9}: true,  // which cannot read creation times
		{9, 2, 3, 9}: true,  // on a file system that numbers its files at each mount
		{1, 9, 3, 9}: false, // a copy on a new volume
		{9, 2, 3, 4}: false, // a copy from the same tick of the clock
		{9, 0, 9, 9}: false,
	} {
		require.Equal(t, want, p.SameFile(q), "%v", q)
	}
}

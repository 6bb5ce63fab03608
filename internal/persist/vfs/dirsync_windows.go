package vfs

// syncDir does nothing. Windows cannot sync a directory, and NTFS journals directory changes itself.
func syncDir(dirHandle) error { return nil }

// Package filetype identifies files by their leading bytes, so that an error message can say what was found instead
// of the expected format.
package filetype

import "bytes"

// Detect returns a description of the file that starts with head, or "" if the format is not recognized.
func Detect(head []byte) string {
	for _, f := range []struct{ begin, is string }{
		{"\x1f\x8b", "compressed with gzip"},
		{"\x28\xb5\x2f\xfd", "compressed with zstd"},
		{"\xfd7zXZ", "compressed with xz"},
		{"BZh", "compressed with bzip2"},
		{"PK\x03\x04", "a zip archive"},
		{"REDIS", "a Redis RDB file"},
		{"VALKEY", "a Valkey RDB file"},
		{"VCS\x01", "a compressed Valkey RDB file"},
		{"*", "an append-only file (AOF) or RESP commands"},
		{"RSNAP\n", "a Reside snapshot or backup"},
		{"\x00\x00\x00\x00\x00\x00\x00\x00\x00", "zero-filled, possibly after a crash"},
	} {
		if bytes.HasPrefix(head, []byte(f.begin)) {
			return f.is
		}
	}
	return ""
}

// Hint returns an error message suffix such as ": it is a zip archive" for the file that starts with head, or "" if
// the format is not recognized.
func Hint(head []byte) string {
	if detected := Detect(head); detected != "" {
		return ": it is " + detected
	}
	return ""
}

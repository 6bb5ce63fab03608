// Package known knows files by their first bytes, to tell people what they have where
// something else should be.
package known

import "bytes"

// Detect says what a file is that begins so, "" if that is not known.
func Detect(head []byte) string {
	for _, f := range []struct{ begin, is string }{
		{"\x1f\x8b", "packed by gzip"},
		{"\x28\xb5\x2f\xfd", "packed by zstd"},
		{"\xfd7zXZ", "packed by xz"},
		{"BZh", "packed by bzip2"},
		{"PK\x03\x04", "a zip archive"},
		{"REDIS", "an RDB file, a dump of Redis"},
		{"VALKEY", "an RDB file, a dump of Valkey"},
		{"*", "append-only data, or commands"},
		{"RSNAP\n", "a snapshot or a backup of this library's own format"},
		{"\x00\x00\x00\x00\x00\x00\x00\x00\x00", "zeros, as a crash may leave them"},
	} {
		if bytes.HasPrefix(head, []byte(f.begin)) {
			return f.is
		}
	}
	return ""
}

// Hint is what Detect says as the end of a sentence about what the file is not.
func Hint(head []byte) string {
	if is := Detect(head); is != "" {
		return ": it is " + is
	}
	return ""
}

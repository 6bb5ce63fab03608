// Package known knows files by their first bytes, to tell people what they have where
// something else should be.
package known

import "bytes"

// Detect says what a file is that begins so, "" if that is not known.
func Detect(head []byte) string {
	for _, f := range []struct{ begin, is string }{
		{"\x1f\x8b", "compressed with gzip"},
		{"\x28\xb5\x2f\xfd", "compressed with zstd"},
		{"\xfd7zXZ", "compressed with xz"},
		{"BZh", "compressed with bzip2"},
		{"PK\x03\x04", "a zip archive"},
		{"REDIS", "a Redis RDB file"},
		{"VALKEY", "a Valkey RDB file"},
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

// Hint is what Detect says as the end of a sentence about what the file is not.
func Hint(head []byte) string {
	if is := Detect(head); is != "" {
		return ": it is " + is
	}
	return ""
}

package packed

import "encoding/binary"

// minAmbiguous is the smallest size of an element whose backlen has two forms.
const minAmbiguous = 1<<14 - 1

// WithBacklens returns listpack with all its backlen fields in one form. It returns listpack itself if no field has
// the other form. If the listpack is malformed, reason may describe the problem.
//
// The forms differ for an element of 2^14-1, 2^21-1 or 2^28-1 bytes: the usual one has a leading zero byte, and the
// compact one does not. Next reads both, but a server misreads the elements after a field in the form that it does not
// write.
func WithBacklens(listpack []byte, compact bool) (result []byte, reason string) {
	if len(listpack) < minAmbiguous {
		return listpack, ""
	}
	rest, _, reason := Elements(listpack)
	if reason != "" {
		return nil, reason
	}
	copied := 0
	for at := listpackHead; len(rest) > 0; {
		_, size, reason := Next(rest)
		if reason != "" {
			return nil, "listpack element " + reason
		}
		head, n := elementHead(rest)
		n += head
		want := backlenSize(n)
		if compact && n >= minAmbiguous {
			want = backlenSize(n - 1)
		}
		if size != n+want {
			result = append(result, listpack[copied:at+n]...)
			result = appendAmbiguous(result, n, compact)
			copied = at + size
		}
		at += size
		rest = rest[size:]
	}
	if result == nil {
		return listpack, ""
	}
	result = append(result, listpack[copied:]...)
	binary.LittleEndian.PutUint32(result, uint32(len(result)))
	return result, ""
}

// appendAmbiguous appends the backlen of an element of n bytes, which must be a size that has two forms.
func appendAmbiguous(dst []byte, n int, compact bool) []byte {
	if !compact {
		return appendBacklen(dst, n)
	}
	field := appendBacklen(nil, n)[1:]
	field[0] &^= 0x80 // now the last byte to be read
	return append(dst, field...)
}

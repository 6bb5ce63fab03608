// Package table stores records in the order of their keys, with indexes, in any kind of store.
//
//	var byEmail = table.NewIndex("email", func(u User) string { return u.Email }).Unique()
//	var byTeam = table.NewIndex("team", func(u User) TeamName { return TeamName{u.Team, u.Name} })
//
//	users, err := table.Open[int64, User](ctx, s, "users", byEmail, byTeam)
//	err = users.Set(ctx, 7, User{Name: "Ada", Team: "core", Email: "ada@example.com"})
//	ada, ok, err := users.First(ctx, byEmail.Equal("ada@example.com"))
//	for row, err := range users.Range(ctx, byTeam.Prefix("core").Limit(20)) { ... }
//
// Each write changes a record and its index entries atomically. A [Snapshot] reads one state while writes continue, and
// [Table.Changes] follows them. The README of this package leads from a first use to production.
//
// # Keys
//
// Keys and the values of indexes have one of these types, or a type that is based on one:
//
//	string, []byte     ordered by their bytes, which may be any
//	[N]byte            likewise, as for a UUID
//	integers, floats   in numeric order; negative zero equals zero, and NaN fails with types.ErrEncode
//	bool               false before true
//	time.Time          by instant, to the nanosecond; a key is returned in UTC
//	a struct of these  by its first field, then its second, and so on; unexported fields count too
//
// An encoded key or value has at most 65,535 bytes. A later release of a program may replace a type by one with the
// same encoding, such as int32 by int64. Reordering the fields of a struct needs [Migrate] for a key, and a new name
// for an index.
//
// # Stored format
//
// The format is permanent. A table has two keys, in which a name's "%" and "}" are written as "%25" and "%7D", and an
// empty name as "%":
//
//	<prefix>reside:table:{<name>}:records   a hash
//	<prefix>reside:table:{<name>}:order     a sorted set in which all scores are 0
//
// Each field and member starts with a section number, encoded as UTF-8. The hash has these fields:
//
//	0 "schema"       JSON: the version (1), the encoding of the keys, and each index's name, encoding and section
//	0 "id"           the greatest key that was generated, reserved or deleted, in decimal
//	0 "build" S      the last member of section 3, without that section, that the build of index S has reached
//	3 key            a record
//
// The schema may also have "types": the codecs, the names of the key's fields, the kinds of each stored field by its
// path, aliases, and the fingerprints of the types that have matched. Both tables of a migration may have "copy", with
// a random ID, a second one while the source is copied again, and whether they have been written to since. The state of
// a migration is an index of the new table with an empty name. Its encoding is the source's name. Its progress field
// holds the position in the source and a digest of the copied records. Until the copy has finished, a part of that
// digest is in members of section 0xd7ff.
//
// A record is its expiration time in Unix milliseconds or 0, the length of the codec's output, that output, and its
// entries in ascending order. An entry is its length and then the start of one of the record's members, "1 S" or
// "S value". The time and the lengths are unsigned varints. The sorted set has these members, where n is the length of
// the key as two big-endian bytes:
//
//	0                marks the set as complete
//	1 S key n        a pending record of index S: its writer lacked the index
//	2 time key n     a record with a TTL; time is its expiration time as an integer
//	3 key n          a record
//	S value key n    a record's entry in the index with section S, which is at least 4
//	0x10000 JSON 0 0 how far the latest builds of programs have checked their index functions
//
// Keys and values are encoded so that their bytes have their order:
//
//	string, []byte   the bytes, with 0x00 as 0x01 0x01 and 0x01 as 0x01 0x02, and then 0x00
//	[N]byte          the bytes
//	integer x >= 0   0x80+L and the low L bytes of x, big-endian, where L is the fewest bytes that hold x
//	integer x < 0    0x7f-L and the low L bytes of x, where L is the fewest bytes that hold -x-1
//	float            the bits of the float64, big-endian; all inverted if it is negative, otherwise only the sign
//	bool             0x00 or 0x01
//	time.Time        the Unix seconds as an integer, and the nanoseconds as four big-endian bytes
//	struct           its fields, concatenated
//
// The first write creates both keys, and neither becomes empty, so the loss of one is always detected.
//
// A Reside store keeps the sorted set in a compact form, without scores or a hash table. Clients see an ordinary sorted
// set, but ZSCORE takes O(log n), and ZSCAN repeats members in rare cases, as Redis allows: it starts again if the
// key is replaced or gets another score, or if about a thousand other scans of it have begun since its last step.
package table

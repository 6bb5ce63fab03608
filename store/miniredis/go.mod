module github.com/residedb/reside/store/miniredis

go 1.25.0

require github.com/residedb/reside v0.0.0-20270104182316-1ef7c6ef9241

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/google/btree v1.1.3 // indirect
	github.com/klauspost/compress v1.20.2 // indirect
	github.com/vmihailenco/msgpack/v5 v5.4.1 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
)

module github.com/residedb/reside/store/miniredis

go 1.27.0

require github.com/residedb/reside v0.0.0-20270110045252-52068b639d79

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/google/btree v1.1.3 // indirect
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/vmihailenco/msgpack/v5 v5.4.1 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)

module github.com/residedb/reside/store/cluster

go 1.27.0

require (
	github.com/cespare/xxhash/v2 v2.3.0
	github.com/residedb/reside v0.0.0-20270110045304-292cc9ca1561
	github.com/residedb/reside/store/remote v0.0.0-20270110045304-292cc9ca1561
	github.com/stretchr/testify v1.12.1
	github.com/urfave/cli/v3 v3.17.1
	go.etcd.io/raft/v3 v3.7.0
	go.uber.org/goleak v1.3.0
	google.golang.org/protobuf v1.36.12
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/google/btree v1.1.3 // indirect
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/redis/rueidis v1.0.80 // indirect
	github.com/vmihailenco/msgpack/v5 v5.4.1 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/term v0.49.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)

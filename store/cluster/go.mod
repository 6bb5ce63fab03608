module github.com/residedb/reside/store/cluster

go 1.25.0

require (
	github.com/anishathalye/porcupine v1.3.1
	github.com/residedb/reside v0.0.0-20261227141820-09c7ff68909b
	github.com/stretchr/testify v1.11.1
	go.etcd.io/raft/v3 v3.6.0
)

require (
	github.com/gogo/protobuf v1.3.2 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	google.golang.org/protobuf v1.36.11 // indirect
)

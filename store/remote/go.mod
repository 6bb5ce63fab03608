module github.com/residedb/reside/store/remote

go 1.25.0

require (
	github.com/redis/rueidis v1.0.79
	github.com/residedb/reside v0.1.0
	github.com/stretchr/testify v1.12.1
)

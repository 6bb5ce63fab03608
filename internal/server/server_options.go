package server

import (
	"crypto/tls"
	"time"
)

// Options configures a Server. The fields are documented at the Options type of package store/resp.
type Options struct {
	Password       string
	MaxClients     int
	Timeout        time.Duration
	MaxQuery       int64
	MaxBulk        int64
	MaxReply       int64
	MaxClientState int64
	OutputHard     int64
	OutputSoft     int64
	OutputTime     time.Duration
	TLS            *tls.Config
	Debug          bool
	Hook           Hook
	ACL            *ACL
	Unprotected    bool
	RedisVersion   string

	ReplicaOf       string
	PrimaryUser     string
	PrimaryPassword string
	PrimaryTLS      *tls.Config
	ConfigFile      string

	Cluster *Cluster
}

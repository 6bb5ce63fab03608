package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/repl"
)

// Options configures a Server. The fields are documented at the Options type of package store/resp.
type Options struct {
	// Handles is the registry of the store that owns the engine. All servers and scripts of an engine must use the same
	// one. The default is a new one, for an engine without a store.
	Handles *handles.Registry
	// Replication is the replication state of that store. The default is that of an engine without a store.
	Replication *repl.Node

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

// Check returns an error if the options are invalid even for a server that behaves as Redis does. Its messages name
// the fields of resp.Options.
func (o *Options) Check() error {
	numbers := []struct {
		name  string
		value int64
	}{
		{"MaxClients", int64(o.MaxClients)}, {"Timeout", int64(o.Timeout)}, {"MaxQuery", o.MaxQuery}, {"MaxBulk", o.MaxBulk},
		{"MaxReply", o.MaxReply}, {"MaxClientState", o.MaxClientState},
		{"OutputHard", o.OutputHard}, {"OutputSoft", o.OutputSoft}, {"OutputTime", int64(o.OutputTime)},
	}
	for _, n := range numbers {
		if n.value < 0 {
			return fmt.Errorf("resp: Options.%s is negative: %d", n.name, n.value)
		}
	}
	if o.OutputTime > 0 && o.OutputSoft == 0 {
		return errors.New("resp: Options.OutputTime requires Options.OutputSoft")
	}
	if o.PrimaryUser != "" && o.PrimaryPassword == "" && o.ConfigFile == "" {
		return errors.New("resp: Options.PrimaryUser requires Options.PrimaryPassword")
	}
	if c := o.TLS; c != nil && len(c.Certificates) == 0 && c.GetCertificate == nil && c.GetConfigForClient == nil {
		return errors.New("resp: Options.TLS has no certificate")
	}
	if o.ReplicaOf != "" {
		if _, _, err := net.SplitHostPort(o.ReplicaOf); err != nil {
			return fmt.Errorf("resp: Options.ReplicaOf: %w", err)
		}
	}
	if _, err := ParseVersion(o.RedisVersion); err != nil {
		return fmt.Errorf("resp: Options.RedisVersion %q %w", o.RedisVersion, err)
	}
	if err := CheckACL(o.ACL); err != nil {
		return fmt.Errorf("resp: Options.ACL: %w", err)
	}
	_, err := o.Primary()
	return err
}

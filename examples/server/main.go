// Command server serves a store to Redis clients until it receives SIGINT (control-C), SIGTERM or the SHUTDOWN
// command.
//
//	go run ./examples/server
//	redis-cli SET greeting hello
//
// The store is in memory unless -dir is set. With a directory, writes survive a restart, even after a crash:
//
//	go run ./examples/server -dir /var/lib/reside -appendfsync always
//
// With a certificate the server uses TLS and requires client certificates:
//
//	go run ./examples/server -tls-cert-file s.crt -tls-key-file s.key -tls-ca-cert-file ca.crt
//	redis-cli --tls --cert c.crt --key c.key --cacert ca.crt SET greeting hello
//
// The example uses only the public API, so it can be copied. The program reside (store/cmd/reside) is a complete
// server that reads a redis.conf.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// options holds the parsed flags.
type options struct {
	addr    string      // "" for no port
	socket  string      // path of a UNIX socket, "" for none
	perm    fs.FileMode // permissions of the socket
	tls     tlsFiles
	persist persistFlags
	store   store.Options
	resp    resp.Options
}

func main() {
	o := parse(os.Args[1:])
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "server:", err)
		os.Exit(1)
	}
}

// parse parses the flags in args. It exits the program if they are invalid.
func parse(args []string) (o options) {
	f := flag.NewFlagSet("server", flag.ExitOnError)
	f.StringVar(&o.addr, "addr", ":6379", "`host:port` to listen on; loopback only if the host is omitted; no TCP port if empty")
	f.StringVar(&o.socket, "unixsocket", "", "`path` of a UNIX socket to listen on too")
	o.perm = resp.SocketPerm
	f.Func("unixsocketperm", "octal `permissions` of the UNIX socket; 700 by default", func(s string) error {
		n, err := strconv.ParseUint(s, 8, 9)
		if err != nil {
			return errors.New("permissions must be octal, from 0 to 777")
		}
		o.perm = fs.FileMode(n)
		return nil
	})
	f.StringVar(&o.tls.cert, "tls-cert-file", "", "`file` with the server's certificate; if set, the port accepts only TLS")
	f.StringVar(&o.tls.key, "tls-key-file", "", "`file` with the key of that certificate")
	f.StringVar(&o.tls.ca, "tls-ca-cert-file", "", "`file` with the CA certificates that verify clients")
	f.StringVar(&o.tls.auth, "tls-auth-clients", "yes", "whether clients need a certificate: `yes, no or optional`")
	f.StringVar(&o.resp.Password, "requirepass", "", "`password` that clients must give")
	f.IntVar(&o.resp.MaxClients, "maxclients", 10000, "`number` of clients that may be connected at a time")
	f.BoolVar(&o.resp.Debug, "enable-debug-command", false, "allow the command DEBUG")
	f.TextVar(&o.store.Eviction, "maxmemory-policy", store.NoEviction, "`policy` by which keys are evicted once maxmemory is reached")
	f.Func("maxmemory", "memory limit in `bytes`, such as 100mb; none by default", func(s string) (err error) {
		o.store.MaxMemory, err = resp.ParseMemory(s)
		return err
	})
	f.StringVar(&o.resp.ReplicaOf, "replicaof", "", "`host:port` of the primary to replicate")
	f.StringVar(&o.resp.PrimaryUser, "masteruser", "", "user `name` for authenticating to the primary")
	f.StringVar(&o.resp.PrimaryPassword, "masterauth", "", "`password` for authenticating to the primary")
	f.StringVar(&o.resp.ConfigFile, "config", "", "`file` with parameters of CONFIG SET, which CONFIG REWRITE and sentinel write to")
	o.persist.define(f, &o.store.Durability)
	_ = f.Parse(args)
	if f.NArg() > 0 { // the flags after it were not parsed
		fmt.Fprintf(os.Stderr, "server: unexpected argument %q; see server -h\n", f.Arg(0))
		os.Exit(2)
	}
	return o
}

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
func parse(args []string) (opts options) {
	flags := flag.NewFlagSet("server", flag.ExitOnError)
	flags.StringVar(&opts.addr, "addr", ":6379", "`host:port` to listen on; loopback only if the host is omitted; no TCP port if empty")
	flags.StringVar(&opts.socket, "unixsocket", "", "`path` of a UNIX socket to listen on too")
	opts.perm = resp.SocketPerm
	flags.Func("unixsocketperm", "octal `permissions` of the UNIX socket; 700 by default", func(s string) error {
		n, err := strconv.ParseUint(s, 8, 9)
		if err != nil {
			return errors.New("permissions must be octal, from 0 to 777")
		}
		opts.perm = fs.FileMode(n)
		return nil
	})
	flags.StringVar(&opts.tls.cert, "tls-cert-file", "", "`file` with the server's certificate; if set, the port accepts only TLS")
	flags.StringVar(&opts.tls.key, "tls-key-file", "", "`file` with the key of that certificate")
	flags.StringVar(&opts.tls.ca, "tls-ca-cert-file", "", "`file` with the CA certificates that verify clients")
	flags.StringVar(&opts.tls.auth, "tls-auth-clients", "yes", "whether clients need a certificate: `yes, no or optional`")
	flags.StringVar(&opts.resp.Password, "requirepass", "", "`password` that clients must give")
	flags.BoolVar(&opts.resp.Unprotected, "unprotected", false, "admit clients on other hosts without a password or a certificate")
	flags.IntVar(&opts.resp.MaxClients, "maxclients", 10000, "`number` of clients that may be connected at a time")
	flags.BoolVar(&opts.resp.Debug, "enable-debug-command", false, "allow the command DEBUG")
	flags.TextVar(&opts.store.Eviction, "maxmemory-policy", store.NoEviction, "`policy` by which keys are evicted once maxmemory is reached")
	flags.Func("maxmemory", "memory limit in `bytes`, such as 100mb; none by default", func(s string) (err error) {
		opts.store.MaxMemory, err = resp.ParseMemory(s)
		return err
	})
	flags.StringVar(&opts.resp.ReplicaOf, "replicaof", "", "`host:port` of the primary to replicate")
	flags.StringVar(&opts.resp.PrimaryUser, "masteruser", "", "user `name` for authenticating to the primary")
	flags.StringVar(&opts.resp.PrimaryPassword, "masterauth", "", "`password` for authenticating to the primary")
	flags.StringVar(&opts.resp.ConfigFile, "config", "", "`file` with parameters of CONFIG SET, which CONFIG REWRITE and sentinel write to")
	opts.persist.define(flags, &opts.store)
	_ = flags.Parse(args)
	if flags.NArg() > 0 { // the flags after it were not parsed
		fmt.Fprintf(os.Stderr, "server: unexpected argument %q; see server -h\n", flags.Arg(0))
		os.Exit(2)
	}
	return opts
}

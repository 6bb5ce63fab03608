package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Peers returns the "host:port" addresses of a cluster's nodes. A node calls it periodically, and it must return when
// ctx is done. The result may include the calling node.
//
// To bootstrap a cluster, all of these nodes must answer, except with [Options.AutoRecover]. To join one, any member is
// enough: the node learns the other addresses from it.
type Peers func(ctx context.Context) ([]string, error)

// List returns a fixed list of peers.
func List(addrs ...string) Peers {
	addrs = slices.Clone(addrs)
	return func(context.Context) ([]string, error) { return addrs, nil }
}

// DNS returns the peers at all IP addresses of the name in "name:port", such as a headless Kubernetes service.
func DNS(addr string) Peers {
	return func(ctx context.Context) ([]string, error) {
		addr, err := normalize(addr)
		if err != nil {
			return nil, err
		}
		name, port, _ := net.SplitHostPort(addr)
		addrs, err := net.DefaultResolver.LookupHost(ctx, name)
		for i, host := range addrs {
			addrs[i] = net.JoinHostPort(host, port)
		}
		return addrs, err
	}
}

var errAddress = errors.New("want host:port")

// normalize checks a node's address, and returns it without surrounding space and with a host.
func normalize(addr string) (string, error) {
	host, service, err := net.SplitHostPort(strings.TrimSpace(addr))
	port, portErr := strconv.ParseUint(service, 10, 16)
	if err != nil || portErr != nil || port == 0 || strings.ContainsAny(host, " ,/@") {
		return "", fmt.Errorf("invalid address %q: %w", addr, errAddress)
	}
	return net.JoinHostPort(cmp.Or(host, "127.0.0.1"), strconv.FormatUint(port, 10)), nil
}

// resolve calls p and normalizes its result.
func (p Peers) resolve(ctx context.Context) ([]string, error) {
	found, err := p(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot find the peers: %w", err)
	}
	addrs := make([]string, len(found))
	for i := range found {
		if addrs[i], err = normalize(found[i]); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

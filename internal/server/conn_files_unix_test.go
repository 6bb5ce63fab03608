//go:build unix

package server

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/wire/transport"
)

// TestMaxClientsRespectsFileLimit checks that maxclients is capped when the limit on open files is too low for the
// requested value.
func TestMaxClientsRespectsFileLimit(t *testing.T) {
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	few := limit
	few.Cur = 200
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few))
	defer func() { require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()

	s, addr := start(t, Options{})
	most := s.MaxClients()
	require.Equal(t, int(transport.MaxConns())-32, most)
	p := dial(t, addr)
	p.do("CONFIG GET maxclients", fmt.Sprintf("*2\r\n$10\r\nmaxclients\r\n$3\r\n%d\r\n", most))
	p.do(fmt.Sprint("CONFIG SET maxclients ", most+1), fmt.Sprintf("-ERR CONFIG SET failed (possibly related to argument 'maxclients') - "+
		"The operating system is not able to handle the specified number of clients, try with %d\r\n", most))
	p.do("CONFIG SET maxclients 20", "+OK\r\n")
	require.Equal(t, 20, s.MaxClients())
	p.do(fmt.Sprint("CONFIG SET maxclients ", most), "+OK\r\n")

	few.Cur = 10
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few))
	require.Equal(t, 1, New(s.eng, nil, Options{}).MaxClients(),
		"MaxClients must be at least 1, so that a client can diagnose the problem")
}

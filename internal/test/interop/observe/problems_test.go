package observe

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

var alerts = regexp.MustCompile(`(?s)role="alert">.*?</div>`)

func problemsIn(page string) string { return strings.Join(alerts.FindAllString(page, -1), "") }

func TestPageNamesFailureOfRemoteStore(t *testing.T) {
	noToken := func(context.Context) (user, password string, err error) { return "", "", errors.New("secret") }
	for want, c := range map[string]struct {
		fault   redistest.Fault
		options remote.Options
	}{
		"cannot connect to its server.*refused":                  {fault: redistest.Fault{Refuse: true}},
		"cannot connect to its server.*(timeout|deadline)":       {fault: redistest.Fault{Delay: time.Minute}},
		"cannot connect to its server.*WRONGPASS .check Options": {fault: redistest.Fault{Error: "WRONGPASS secret"}},
		"cannot connect to its server.*limit of clients":         {fault: redistest.Fault{Error: "ERR max number of clients reached"}},
		"cannot connect to its server.*for a port without TLS":   {options: remote.Options{TLS: new(tls.Config)}},
		"cannot connect to its server.*Options.Credentials":      {options: remote.Options{Credentials: noToken}},
		"queue cannot be read.*LOADING":                          {fault: redistest.Fault{Command: "evalsha", Error: redistest.Loading}},
		"queue cannot be read.*error reply ERR":                  {fault: redistest.Fault{Key: "queue:*", Error: "ERR secret"}},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fake := redistest.New(t, redistest.Options{})
				isFault := c.fault != redistest.Fault{}
				var rule *redistest.Rule
				if isFault {
					rule = fake.Fault(c.fault)
				}
				c.options.Logger = asynclog.PanicsOnly
				s := connect(t, fake, c.options)
				_, _ = queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1)
				get := newPage(t, s, debug.Options{})
				shown := problemsIn(get(""))
				require.Regexp(t, "(?s)"+want, shown)
				require.NotContains(t, shown, "secret")

				if isFault {
					rule.Remove()
					time.Sleep(time.Minute + time.Second) // a visit during a background update would share that update
					require.Empty(t, problemsIn(get("")))
				}
			})
		})
	}
}

func TestPageSaysWhyNodeHasStopped(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot remove a directory with open files")
	}
	dir := filepath.Join(t.TempDir(), "secret")
	node := clustertest.Start(t, 1, func(_ int, o *cluster.Options) {
		o.Dir = dir
		o.RetryTimeout = -1
		o.Logger = asynclog.PanicsOnly
	}).Node(0)
	get := newPage(t, node.Store(), debug.Options{})
	require.NoError(t, os.RemoveAll(dir))
	require.Error(t, types.NewString[int](node.Store(), "k").Set(t.Context(), 1))
	eventually(t, func() bool { return len(node.Status().Problems) > 0 })

	shown := problemsIn(get(""))
	require.Regexp(t, "This node has stopped.*"+vfs.ErrReplaced.Error(), shown)
	require.NotContains(t, shown, "secret", "expected only the text that the log has")
}

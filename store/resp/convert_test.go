package resp

import (
	"crypto/tls"
	"net"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/server"
)

type idleHook struct{}

func (idleHook) Connect(net.Addr) bool { return true }
func (idleHook) Command(Call) Verdict  { return Verdict{} }

// TestEveryOptionReachesServer guards the conversion of Options, in which the compiler would not notice an omission.
func TestEveryOptionReachesServer(t *testing.T) {
	all := reflect.ValueOf(Options{
		Password: "p", MaxClients: 1, Timeout: 1, MaxQuery: 1, MaxBulk: 1, MaxReply: 1, MaxClientState: 1,
		OutputHard: 1, OutputSoft: 1, OutputTime: 1, TLS: new(tls.Config), Debug: true, Hook: idleHook{}, ACL: new(ACL),
		Unprotected: true, RedisVersion: "7.0", ReplicaOf: "a:1", PrimaryUser: "u", PrimaryPassword: "p",
		PrimaryTLS: new(tls.Config), ConfigFile: "f", Cluster: new(Cluster),
	})
	exported := all.NumField() - 1                                             // the last field is optionsRef
	require.Equal(t, exported, reflect.TypeFor[server.Options]().NumField()-2) // Handles and Replication come from the store
	for i := range exported {
		name := all.Type().Field(i).Name
		var o Options
		require.Zero(t, reflect.ValueOf(o.internal()).FieldByName(name).Interface(), "%s must be unset", name)
		reflect.ValueOf(&o).Elem().Field(i).Set(all.Field(i))
		require.False(t, reflect.ValueOf(o.internal()).FieldByName(name).IsZero(), "%s must be set", name)
	}
}

func TestOnlyScriptHookObservesScripts(t *testing.T) {
	require.NotImplements(t, (*server.ScriptHook)(nil), adaptHook(idleHook{}))
	require.Implements(t, (*server.ScriptHook)(nil), adaptHook(struct{ ScriptHook }{}))
}

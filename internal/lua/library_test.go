package lua_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
)

// TestLoadAsRedis checks that FUNCTION LOAD and FUNCTION LIST match redis-server for valid and invalid libraries.
func TestLoadAsRedis(t *testing.T) {
	s := newServer(t, oracle.StartRedis(t), 2)
	for _, source := range []string{
		"x", "#!lua\nx", "#!lua name=\nx", "#!lua name=a b=c\nx", "#!lua name=a name=b\nx", "#!py name=a\nx", "#! name=a\nx", "#!lua name=a-b\nx",
		"#!lua name=a", "#!lua name\nx", "#!lua name='a\nx", "", "#!\n", "#!lua name=a\n",
		"x=1", "local a = b", "redis.call('ping')", "x x", "\n\nx x", "error('x')", "return 1", "local a = {} a.b.c = 1",
		"redis.register_function('f')", "redis.register_function()", "redis.register_function('f', 1)", "redis.register_function({}, 2)",
		"redis.register_function('f', function() end, 1)", "redis.register_function('a b', function() end)", "redis.register_function('', function() end)",
		"redis.register_function('f', function() end) redis.register_function('f', function() end)",
		"redis.register_function{function_name='f'}", "redis.register_function{callback=function() end}", "redis.register_function{}",
		"redis.register_function{function_name='f', callback=function() end, flags={'x'}}",
		"redis.register_function{function_name='f', callback=function() end, flags={{}}}",
		"redis.register_function{function_name='f', callback=function() end, flags=1}",
		"redis.register_function{function_name='f', callback=function() end, x=1}",
		"redis.register_function{function_name={}, callback=function() end}", "redis.register_function{function_name='f', callback=1}",
		"redis.register_function{function_name='f', callback=function() end, description={}}",
		"redis.register_function{[{}]=1}", "redis.setresp(3)", "redis.log(redis.LOG_NOTICE, 'x')", "redis.log(9, 'x')",
		"redis.register_function('f', function() end)", "redis.register_function(5, function() end)",
		"redis.register_function{Function_Name='f', CALLBACK=function() end, description='what', flags={'no-writes', 'Allow-OOM'}}",
		"redis.register_function{function_name='f', callback=function() end, flags={'allow-stale', 'no-cluster', 'allow-cross-slot-keys'}}",
	} {
		if !strings.HasPrefix(source, "#!") && source != "x" && source != "" {
			source = "#!lua name=lib\n" + source
		}
		_, err := s.eval.Do("FUNCTION", "FLUSH")
		require.NoError(t, err)
		want, err := s.eval.Do("FUNCTION", "LOAD", source)
		require.NoError(t, err)
		list, err := s.eval.Do("FUNCTION", "LIST")
		require.NoError(t, err)

		l, err := lua.New().Load(t.Context(), s, []byte(source))
		if err != nil {
			require.Equal(t, want.String(), "-"+err.Error(), source)
			continue
		}
		require.Equal(t, want.Text, l.Name, source)
		require.Len(t, l.Functions, 1)
		f, theirs := l.Functions[0], list.Elems[0].Elems[5].Elems[0]
		require.Equal(t, theirs.Elems[1].Text, f.Name, source)
		require.Equal(t, theirs.Elems[3].Kind == '$', f.HasDescription, source)
		require.Equal(t, theirs.Elems[3].Text, f.Description, source)
		var flags []string
		for _, v := range theirs.Elems[5].Elems {
			flags = append(flags, v.Text)
		}
		require.ElementsMatch(t, flags, f.Flags.Names(), source)
	}
}

const library = `#!lua name=lib
local count, own = 0, redis
local function add(n) count = count + n return count end
redis.register_function('add', function(keys, args) return add(tonumber(args[1] or 1)) end)
redis.register_function('show', function(keys, args) return {#keys, keys[1] or 0, #args, args[1] or 0, args[2] or 0} end)
redis.register_function('globals', function() return {rawget(_G, 'KEYS') == nil, rawget(_G, 'ARGV') == nil, type(pairs), type(redis.call), type(redis.register_function)} end)
redis.register_function('missing', function() return foo end)
redis.register_function('keys', function() return KEYS end)
redis.register_function('set', function() foo = 1 end)
redis.register_function('register', function() redis.register_function('x', function() end) end)
redis.register_function('own', function() return own.call('ping') end)
redis.register_function('ownset', function() own.x = 1 end)
redis.register_function('ping', function(keys, args) return redis.call('echo', args[1]) end)
redis.register_function('err', function() return redis.error_reply('My err') end)
redis.register_function('raise', function() error('x') end)
redis.register_function('raised', function() error({err = 'My x'}) end)
`

// TestCallAsRedis checks that function calls match redis-server. The functions of a library share its variables
// across calls.
func TestCallAsRedis(t *testing.T) {
	s := newServer(t, oracle.StartRedis(t), 2)
	_, err := s.eval.Do("FUNCTION", "LOAD", library)
	require.NoError(t, err)
	in := lua.New()
	l, err := in.Load(t.Context(), s, []byte(library))
	require.NoError(t, err)
	byName := map[string]*lua.Function{}
	for _, f := range l.Functions {
		byName[f.Name] = f
	}
	for _, call := range []string{"add 0", "add 0", "add 0 5", "add 0", "show 0", "show 1 k", "show 2 k l a b", "globals 0", "missing 0", "keys 0", "set 0",
		"register 0", "own 0", "ownset 0", "ping 0 hello", "ping 0", "err 0", "raise 0", "raised 0"} {
		words := strings.Fields(call)
		want, err := s.eval.Do(append([]string{"FCALL"}, words...)...)
		require.NoError(t, err)
		n := int(words[1][0] - '0')
		w := wire.Writer{Proto: 2}
		if err := in.Call(t.Context(), s, byName[words[0]], toBytes(words[2:2+n]), toBytes(words[2+n:]), &w); err != nil {
			w.Error(err.Error())
		}
		require.Equal(t, want.String(), read(t, w.Buf).String(), call)
	}
}

// TestLoadTimesOut checks that loading a library with an infinite loop fails when the context expires.
func TestLoadTimesOut(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := lua.New().Load(ctx, stubHost{}, []byte("#!lua name=a\nwhile true do end"))
	require.EqualError(t, err, "ERR Error registering functions: ERR FUNCTION LOAD timeout")
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

package debug

import (
	"fmt"
	"html"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

func TestLinksOfAnotherProcessHaveExpired(t *testing.T) {
	const childEnv = "RESIDE_PRINT_LINKS"
	s := newStore(t, store.Options{})
	for i := range 2 * keysPerPage {
		set(t, s, "key"+strconv.Itoa(i), "v")
	}
	h := newHandler(t, s, showAll)
	key := linkIn(t, get(t, h, "?page=keys&q=key7"), "key7")
	if os.Getenv(childEnv) != "" {
		fmt.Println(key, html.UnescapeString(nextLink.FindStringSubmatch(get(t, h, "?page=keys"))[1]))
		return
	}

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), childEnv+"=1", "GORACE=atexit_sleep_ms=0")
	for _, link := range strings.Fields(string(must(child.Output())))[:2] {
		require.Contains(t, request(h, http.MethodGet, "/"+link).Body.String(), "The program has restarted", link)
	}

	must(s.Delete(t.Context(), "key7"))
	require.Contains(t, request(h, http.MethodGet, "/"+key).Body.String(), "The key does not exist")
}

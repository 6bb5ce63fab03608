package server

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// TestExporterScrapesEveryMetric checks that redis_exporter gets all the metrics that it gets from Redis, and logs no
// warning.
func TestExporterScrapesEveryMetric(t *testing.T) {
	exporter := oracle.LookPath(t, "prometheus-redis-exporter")
	_, addr := start(t, Options{Debug: true})
	want, _ := scrape(t, exporter, oracle.StartRedis(t, "--enable-debug-command", "yes"))
	got, log := scrape(t, exporter, addr)
	require.Subset(t, want, []string{"redis_slowlog_length", "redis_latency_spike_last", "redis_stream_group_consumers", "redis_connected_clients_details"})
	assert.Subset(t, got, want)
	assert.NotRegexp(t, "level=(warn|error|fatal)", log)
}

// scrape runs some commands on the server at addr, and returns the names of its metrics and the exporter's log.
func scrape(t *testing.T, exporter, addr string) (names []string, log string) {
	c := connect(t, addr)
	for _, line := range []string{
		"CONFIG SET slowlog-log-slower-than 0 latency-monitor-threshold 1", "SET a 1 EX 1000", "LPOP a", "DEBUG SLEEP 0.002",
		"XADD s * f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >",
	} {
		c.run(line)
	}
	var output oracle.LogBuffer
	listen := fmt.Sprint("127.0.0.1:", oracle.FreePort(t))
	cmd := exec.Command(exporter, "-redis.addr", addr, "-web.listen-address", listen, "-connection-timeout", testTimeout.String(),
		"-check-keys", "*", "-check-streams", "s", "-count-keys", "a*", "-check-key-groups", "^(.)",
		"-export-client-list", "-include-system-metrics", "-include-config-metrics")
	cmd.Stderr = &output
	require.NoError(t, cmd.Start())
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	var page []byte
	func() {
		defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
		until(t, func() bool {
			r, err := web.Get("http://" + listen + "/metrics")
			if err != nil {
				return false
			}
			defer func() { _ = r.Body.Close() }()
			page, err = io.ReadAll(r.Body)
			return err == nil
		})
	}()
	return slices.Compact(regexp.MustCompile(`(?m)^redis_\w+`).FindAllString(string(page), -1)), output.String()
}

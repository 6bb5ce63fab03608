//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const runMainEnv = "RUN_EXAMPLE"

func TestMain(m *testing.M) {
	if os.Getenv(runMainEnv) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// request returns the status code and body of a response, or the error.
func request(method, url string) string {
	req, _ := http.NewRequest(method, url, nil)
	response, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func TestCountSurvivesKills(t *testing.T) {
	if testing.Short() {
		t.Skip("not with -short: it kills and restarts processes")
	}
	// The nodes need fixed ports, so each test process uses a loopback address of its own.
	host := fmt.Sprintf("127.77.%d.%d", byte(os.Getpid()>>8), byte(os.Getpid()))
	cmd := exec.Command(os.Args[0], "-http", "127.0.0.1:0,127.0.0.1:0,127.0.0.1:0",
		"-nodes", fmt.Sprintf("%s:7381,%[1]s:7382,%[1]s:7383", host))
	cmd.Env, cmd.Stderr = append(os.Environ(), runMainEnv+"=1"), t.Output()
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() {
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.NoError(t, cmd.Wait())
	}()

	lines, visits := bufio.NewReader(stdout), 0
	visitNext := func() (pid int) {
		var url string
		_, err := fmt.Fscanf(lines, "process %d serves %s\n", &pid, &url)
		require.NoError(t, err)
		require.Eventually(t, func() bool { return request("GET", url+"/ready") == "200 " }, 3*time.Minute, 20*time.Millisecond)
		visits++
		require.Equal(t, fmt.Sprintln(200, visits), request("POST", url+"/visits/home"))
		return pid
	}
	for _, pid := range []int{visitNext(), visitNext(), visitNext()} {
		require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		visitNext()
	}
}

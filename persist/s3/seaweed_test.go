package s3

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/persisttest"
)

var weed = flag.String("weed", "", "the `path` of SeaweedFS's program")

const adminKey = "made-up-admin-key"

// A seaweed is a running SeaweedFS with the bucket "backups".
type seaweed struct {
	options Options
	stop    func() // kills the server; it may be called more than once
}

// newURL returns the URL of an empty prefix, and the options to open it.
func (s *seaweed) newURL() (string, Options) { return "s3://backups/" + rand.Text(), s.options }

// startSeaweed runs SeaweedFS on the loopback interface until the test ends. Starting takes about 15 seconds.
// Without -weed it skips the test.
func startSeaweed(t *testing.T) *seaweed {
	if *weed == "" {
		t.Skip("needs -weed; see .ci/run -full s3")
	}
	program, err := filepath.Abs(*weed)
	require.NoError(t, err)
	dir := t.TempDir()

	// Tests do not use the administrator, for whom SeaweedFS creates a missing bucket at the first upload.
	const identities = `{"identities": [
		{"name": "admin", "actions": ["Admin"], "credentials": [{"accessKey": %[1]q, "secretKey": %[3]q}]},
		{"name": "test", "actions": ["Read", "Write", "List"], "credentials": [{"accessKey": %[2]q, "secretKey": %[3]q}]}
	]}`
	config := filepath.Join(dir, "s3.json")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, identities, adminKey, accessKey, secretKey), 0o600))

	sockets := testenv.SocketDir(t)
	args := []string{
		"-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.telemetry.url=",
		"-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=100", "-volume.minFreeSpace=0",
		"-filer", "-filer.localSocket=" + filepath.Join(sockets, "filer"),
		"-s3", "-s3.localSocket=" + filepath.Join(sockets, "s3"), "-s3.config=" + config, "-s3.port.iceberg=0",
	}
	ports := freePorts(t, 8)
	for i, service := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", service, ports[2*i]))
		args = append(args, fmt.Sprintf("-%s.port.grpc=%d", service, ports[2*i+1]))

		// No flag moves this socket, and a killed server does not remove it.
		t.Cleanup(func() { _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", service, ports[2*i+1])) })
	}

	output, err := os.Create(filepath.Join(dir, "output"))
	require.NoError(t, err)
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = isolatedEnv(dir, "TMPDIR="+dir)
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.SysProcAttr = killedWithParent
	require.NoError(t, cmd.Start())
	running, exited := context.WithCancel(context.Background())
	go func() {
		_ = cmd.Wait() // it is killed
		exited()
	}()

	s := &seaweed{options: optionsFor(fmt.Sprint("http://127.0.0.1:", ports[0]))}
	s.stop = func() {
		_ = cmd.Process.Kill() // it may have exited
		<-running.Done()
	}
	t.Cleanup(func() {
		s.stop()
		require.NoError(t, output.Close())
		if t.Failed() {
			text, _ := os.ReadFile(output.Name())
			t.Logf("the end of SeaweedFS's output:\n%s", text[max(0, len(text)-4000):])
		}
	})
	s.awaitBucket(running, t)
	return s
}

// awaitBucket creates the bucket, and waits until it accepts an object or ctx is done.
func (s *seaweed) awaitBucket(ctx context.Context, t *testing.T) {
	ctx, cancel := context.WithTimeout(ctx, testenv.HangTimeout)
	defer cancel()
	admin := s.options
	admin.AccessKey = adminKey
	client, err := newClient(admin, settings{})
	require.NoError(t, err)
	url, o := s.newURL()
	b := mustOpen(t, url, o)
	for {
		_ = client.MakeBucket(ctx, "backups", minio.MakeBucketOptions{}) // an earlier attempt may have created it
		err := b.Create(ctx, "ready/1", filler(0), 1<<20)
		if err == nil || errors.Is(err, fs.ErrExist) {
			// The second upload to a new server stalls for 13 seconds, which must not count against a test's timeouts.
			require.NoError(t, b.Create(ctx, "ready/2", filler(0), 1<<20))
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("SeaweedFS did not start: %v", err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// freePorts returns n different ports that were unused a moment ago.
func freePorts(t *testing.T, n int) (ports []int) {
	for range n {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { require.NoError(t, listener.Close()) }()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports
}

// stripes is endless content in which each byte depends on its offset.
type stripes struct{}

func (stripes) ReadAt(p []byte, offset int64) (int, error) {
	for i := range p {
		p[i] = byte((offset + int64(i)) % 251)
	}
	return len(p), nil
}

// requireContent checks that an object consists of the first size bytes of content.
func requireContent(t *testing.T, b persist.Bucket, name string, content io.ReaderAt, size int64) {
	digest := func(r io.Reader) []byte {
		hash := sha256.New()
		_, err := io.Copy(hash, r)
		require.NoError(t, err)
		return hash.Sum(nil)
	}
	r, err := b.Open(t.Context(), name)
	require.NoError(t, err)
	require.Equal(t, digest(io.NewSectionReader(content, 0, size)), digest(r))
	require.NoError(t, r.Close())
}

func TestSeaweed(t *testing.T) {
	s := startSeaweed(t)
	const large = maxSingleBytes + 1000

	t.Run("conformance", func(t *testing.T) {
		url, o := s.newURL()
		persisttest.TestBucket(t, func() persist.Bucket { return mustOpen(t, url, o) })
	})

	t.Run("prefixes are separate", func(t *testing.T) {
		prefixes := []string{"", "/app", "/app2", "/app/log", "/a b+ü%41"}
		for i, prefix := range prefixes {
			b := mustOpen(t, "s3://backups"+prefix, s.options)
			require.NoError(t, createText(t, b, fmt.Sprint("log/", i)))
		}
		for i, prefix := range prefixes {
			names, err := listAll(t.Context(), mustOpen(t, "s3://backups"+prefix, s.options), "log/", "")
			require.NoError(t, err)
			require.Equal(t, []string{fmt.Sprint("log/", i)}, names)
		}
	})

	t.Run("a multipart object is not overwritten", func(t *testing.T) {
		url, o := s.newURL()
		b := mustOpen(t, url, o)
		require.NoError(t, b.Create(t.Context(), "snapshots/1", stripes{}, large))
		require.ErrorIs(t, b.Create(t.Context(), "snapshots/1", filler('b'), large), fs.ErrExist)
		requireContent(t, b, "snapshots/1", stripes{}, large)
	})

	t.Run("one of concurrent multipart uploads succeeds", func(t *testing.T) {
		url, o := s.newURL()
		b := mustOpen(t, url, o)
		errs := make([]error, 2)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = b.Create(t.Context(), "snapshots/1", filler('a'+i), large) })
		}
		all.Wait()
		winner := slices.Index(errs, nil)
		require.NotEqual(t, -1, winner, errs)
		require.ErrorIs(t, errs[1-winner], fs.ErrExist)
		requireContent(t, b, "snapshots/1", filler('a'+winner), large)

		uploads, err := b.(*bucket).client.ListMultipartUploads(t.Context(), "backups", "", "", "", "", 10)
		require.NoError(t, err)
		require.Empty(t, uploads.Uploads)
	})

	t.Run("the region is optional", func(t *testing.T) {
		t.Setenv("AWS_REGION", "")
		t.Setenv("AWS_DEFAULT_REGION", "")
		url, o := s.newURL()
		o.Region = ""
		require.NoError(t, createText(t, mustOpen(t, url, o), "log/1"))
	})

	t.Run("wrong keys", func(t *testing.T) {
		url, o := s.newURL()
		o.SecretKey = "made-up-and-wrong"
		for _, err := range errorsOfAllMethods(t, mustOpen(t, url, o)) {
			requireFailure(t, err, "SignatureDoesNotMatch")
		}
		o.AccessKey = "made-up-and-unknown"
		for _, err := range errorsOfAllMethods(t, mustOpen(t, url, o)) {
			requireFailure(t, err, "InvalidAccessKeyId")
		}
	})

	t.Run("a missing bucket", func(t *testing.T) {
		errs := errorsOfAllMethods(t, mustOpen(t, "s3://missing/app", s.options))
		for _, err := range errs[:3] {
			requireFailure(t, err, "NoSuchBucket")
		}
		requireFailure(t, errs[3], "AccessDenied") // SeaweedFS takes an upload for a request to create the bucket
	})

	t.Run("a stopped server", func(t *testing.T) {
		s.stop()
		url, o := s.newURL()
		for _, err := range errorsOfAllMethods(t, mustOpen(t, url, o)) {
			requireFailure(t, err, "refused")
		}
	})
}

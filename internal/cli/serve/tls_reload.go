package serve

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/residedb/reside/internal/cli/file"
)

// tlsPollInterval is how often a TLSReloader reads its files.
const tlsPollInterval = time.Second

// Hangups returns a channel that receives SIGHUP. The signal stays handled until the process exits, so that it cannot
// interrupt a shutdown.
func Hangups() <-chan os.Signal {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	return hangups
}

// A TLSReloader loads TLS files again when they change. It compares their contents, because the swap of a symbolic link
// need not change a size or a modification time.
type TLSReloader struct {
	// OnlyOnHangup disables polling. It must be set before Start.
	OnlyOnHangup bool

	files func() []string
	load  func() error

	loaded digest // of the files in use
	polled digest // at the previous poll
	failed digest // at the last failure that was logged
}

type digest [sha256.Size]byte

// NewTLSReloader returns a reloader. It must be called before the files are first loaded, or it could miss a change.
// files returns their names, which may be empty, or nil while TLS is off. load must change nothing if it fails.
func NewTLSReloader(files func() []string, load func() error) *TLSReloader {
	sum, _ := inspectTLS(files())
	return &TLSReloader{files: files, load: load, loaded: sum, polled: sum}
}

// Start reloads the files after each change and each signal on hangups, until stop is called.
func (r *TLSReloader) Start(hangups <-chan os.Signal, log *slog.Logger) (stop func()) {
	var polls <-chan time.Time
	if !r.OnlyOnHangup {
		polls = time.Tick(tlsPollInterval)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-polls:
				r.reload(log, false)
			case <-hangups:
				r.reload(log, true)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// reload loads the files if they have changed, or if forced is set.
func (r *TLSReloader) reload(log *slog.Logger, forced bool) {
	names := r.files()
	if names == nil {
		return
	}
	sum, err := inspectTLS(names)
	if !forced {
		// Files that have just changed may still be written, and the first part of a chain or a bundle is valid too.
		settled := sum == r.polled
		r.polled = sum
		if !settled || sum == r.loaded {
			return
		}
	}

	if err == nil {
		err = r.load()
	}
	if err != nil {
		// The cause may be temporary, so each poll tries again, but silently.
		if forced || sum != r.failed {
			log.Warn("cannot reload the TLS certificates; the previous ones stay in use", "error", err)
		}
		r.failed = sum
		return
	}
	r.loaded = sum
	r.failed = digest{}
	log.Info("TLS certificates reloaded")
}

// inspectTLS returns a digest of the named files, and an error if one of them must not be reloaded.
func inspectTLS(names []string) (sum digest, err error) {
	hash := sha256.New()
	for _, name := range names {
		if name == "" {
			continue
		}
		if file.IsPipe(name) { // a read could block forever, or take the input of the first load
			err = fmt.Errorf("%s is not a regular file", name)
			continue
		}

		// Loading reports an unreadable file if it is needed, but would skip a truncated last certificate.
		text, _ := file.ReadText(name, nil)
		if endsInPEMBlock(text) {
			err = fmt.Errorf("%s ends within a PEM block", name)
		}
		fmt.Fprintf(hash, "%d %s", len(text), text)
	}
	return digest(hash.Sum(nil)), err
}

func endsInPEMBlock(text []byte) bool {
	last := bytes.LastIndex(text, []byte("-----BEGIN"))
	if last < 0 {
		return false
	}
	block, _ := pem.Decode(text[last:])
	return block == nil
}

// IsolateSessions gives c its own ticket keys. As a result of GetConfigForClient, it then does not resume the sessions
// that an earlier configuration has admitted with another CA.
func IsolateSessions(c *tls.Config) {
	c.WrapSession = c.EncryptTicket
	c.UnwrapSession = c.DecryptTicket
}

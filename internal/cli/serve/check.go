package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
)

// Check returns an error that names each path and address that Run could not use. It changes no file, and does not
// decode the data. It accepts ports and directories that are in use, as by the server that is about to be restarted.
func (p *Plan) Check(ctx context.Context) error {
	errs := []error{p.Resp.Check()}
	blame := func(directive string, why error) {
		if l, ok := p.last[directive]; why != nil && ok {
			errs = append(errs, l.Invalid(why))
		} else if why != nil {
			errs = append(errs, console.Usagef("%s: %v", directive, why))
		}
	}
	blame("dir", p.checkDir(ctx))
	blame("backup-to", p.checkBackup(ctx))
	blame("logfile", p.checkFile(p.logFile))
	blame("unixsocket", p.checkSocket(p.socket.Socket))
	blame("bind", p.checkAddresses())
	blame("debug-page", p.checkDebugPage())
	if err := p.checkFile(p.pidFile); err != nil {
		p.console.Notef("warning: the pidfile cannot be written: %v", err)
	}
	return errors.Join(errs...)
}

// checkDir returns an error unless the data directory can be created or written to, and its store can be read.
func (p *Plan) checkDir(ctx context.Context) error {
	if p.Dir == "" {
		return nil
	}
	err := checkWritableDir(p.Dir)
	for dir := p.Dir; errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		err = checkWritableDir(filepath.Dir(dir))
	}
	if err != nil {
		return err
	}
	if !datadir.IsStore(p.Dir) {
		return datadir.RejectForeign(p.Dir)
	}
	v, err := datadir.Open(ctx, p.Dir, p.console)
	if err == nil {
		v.Close()
	}
	return err
}

func checkWritableDir(dir string) error {
	switch info, err := os.Stat(dir); {
	case danglingTarget(dir) != "":
		return fmt.Errorf("%s is a broken symbolic link", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	}
	return checkWritable(dir)
}

// inDir reports whether path is directly in the data directory, which the server creates if necessary.
func (p *Plan) inDir(path string) bool {
	return path != "" && p.isDir(filepath.Dir(path))
}

// isDir reports whether path names the data directory, which need not exist.
func (p *Plan) isDir(path string) bool {
	return p.Dir != "" && isSameDir(path, p.Dir)
}

// danglingTarget returns the target of the symbolic link at path if that target does not exist, and otherwise "".
func danglingTarget(path string) string {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	target, err := os.Readlink(path)
	if err != nil || filepath.IsAbs(target) {
		return target
	}
	dir, _ := filepath.Split(path)
	return dir + target // filepath.Join would resolve ".." without regard to links
}

// checkFile returns an error unless path is empty, or names a file that can be created or written to.
func (p *Plan) checkFile(path string) error {
	switch info, err := os.Stat(path); {
	case path == "":
		return nil
	case p.isDir(path):
		return fmt.Errorf("%s is the data directory", path)
	case danglingTarget(path) != "":
		return p.checkFile(danglingTarget(path))
	case errors.Is(err, fs.ErrNotExist) && p.inDir(path):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return checkWritableDir(filepath.Dir(path))
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("%s is a directory", path)
	}
	return checkWritable(path)
}

// checkSocket is like checkFile for a UNIX socket, which replaces an existing one.
func (p *Plan) checkSocket(path string) error {
	const maxPath = len(syscall.RawSockaddrUnix{}.Path) - 1
	switch info, err := os.Lstat(path); {
	case len(path) > maxPath:
		return fmt.Errorf("the path has %d bytes, but this system allows %d", len(path), maxPath)
	case err != nil:
		return p.checkFile(path)
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	return checkWritableDir(filepath.Dir(path))
}

// checkAddresses returns an error if a required TCP address is unusable, or if there would be no listener at all.
func (p *Plan) checkAddresses() (err error) {
	usable := p.socket.Socket != ""
	for _, d := range p.network.endpoints() {
		err = d.probe()
		if err != nil && !d.optional {
			return err
		}
		usable = usable || err == nil
	}
	if usable {
		return nil
	}
	return err
}

func (p *Plan) checkDebugPage() error {
	if p.page.addr == "" {
		return nil
	}
	page := Endpoint{Addr: p.page.addr}
	if slices.ContainsFunc(p.network.endpoints(), page.collides) {
		return errors.New("the server already uses this port for Redis clients")
	}
	return page.probe()
}

// collides reports whether two TCP endpoints name the same port on the same host.
func (d Endpoint) collides(other Endpoint) bool {
	hosts := func(d Endpoint) []string {
		if host, _, _ := net.SplitHostPort(d.Addr); host != "" && host != "localhost" {
			return []string{host}
		}
		return []string{"127.0.0.1", "::1"}
	}
	shared := func(host string) bool { return slices.Contains(hosts(other), host) }
	return d.port() == other.port() && slices.ContainsFunc(hosts(d), shared)
}

// probe returns an error if the host of a TCP endpoint is not this machine, or its port needs a missing privilege. It
// avoids listening on the port itself, to which clients may be trying to connect.
func (d Endpoint) probe() error {
	const firstUnprivileged = 1024
	host, service, _ := net.SplitHostPort(d.Addr)
	if port, _ := strconv.Atoi(service); port < firstUnprivileged {
		if err := d.listenBriefly(); errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	d.Addr = net.JoinHostPort(host, "0")
	return d.listenBriefly()
}

func (d Endpoint) listenBriefly() error {
	l, err := d.listen()
	if err != nil {
		return err
	}
	return l.Close()
}

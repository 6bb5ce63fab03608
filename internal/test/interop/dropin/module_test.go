package dropin

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestModuleInstallsFromProxy installs the module from a file-based proxy, both under its own path and as a
// replacement for miniredis. A directory replacement would hide the error of using one module for two paths.
func TestModuleInstallsFromProxy(t *testing.T) {
	testenv.SkipShort(t, "runs the go command, which builds in the usual way")
	proxy := t.TempDir()
	_, version, _ := strings.Cut(read(t, "../../../../store/miniredis/go.mod"), rootPath+" ")
	version = strings.Fields(version)[0]
	publish(t, proxy, rootPath, version, "../../../..")
	publish(t, proxy, ourPath, version, "../../../../store/miniredis")
	goTool(t, "../../../..", []string{"GOWORK=off"}, "mod", "download")
	others := filepath.Join(goTool(t, ".", nil, "env", "GOMODCACHE"), "cache", "download")
	env := []string{"GOWORK=off", "GOSUMDB=off", "GONOPROXY=none", "GOFLAGS=-modcacherw " + os.Getenv("GOFLAGS"),
		"GOMODCACHE=" + t.TempDir(), "GOPROXY=file://" + proxy + ",file://" + others}
	for imported, lines := range map[string]string{
		ourPath:      "require " + ourPath + " " + version,
		originalPath: "require " + originalPath + " v2.41.0\nreplace " + originalPath + " => " + ourPath + " " + version,
	} {
		dir := t.TempDir()
		write(t, dir+"/go.mod", "module user\ngo 1.27.0\n"+lines+"\n")
		write(t, dir+"/user_test.go", strings.ReplaceAll(read(t, "testdata/user_test.go"), originalPath, imported))
		goTool(t, dir, env, "mod", "tidy")
		goTool(t, dir, env, "list", "-deps", "-test")
		goTool(t, dir, env, append([]string{"mod", "edit"}, replaceFlags(t)...)...)
		require.Contains(t, goTool(t, dir, env, testenv.GoArgs("test", "-vet=off", "-v")...), "--- PASS: TestUser")
	}
}

// replaceFlags returns "go mod edit" flags that point the module's dependencies at directories that are already
// compiled, which saves a minute. The module itself is built from its zip file.
func replaceFlags(t *testing.T) []string {
	flags := goTool(t, ".", nil, "list", "-deps", "-f", "{{with .Module}}-replace={{.Path}}={{.Dir}}{{end}}", rootPath+"/store/redistest/standin")
	return strings.Split(flags, "\n")
}

// publish adds the module in dir to the file-based module proxy in the directory proxy.
func publish(t *testing.T, proxy, module, version, dir string) {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if nested, _ := os.Stat(path.Join(dir, name, "go.mod")); d.IsDir() && (nested != nil || d.Name()[0] == '.' || d.Name() == "testdata") {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() {
			return nil
		}
		f, err := w.CreateHeader(&zip.FileHeader{Name: module + "@" + version + "/" + name})
		if err == nil {
			_, err = f.Write([]byte(read(t, path.Join(dir, name))))
		}
		return err
	}))
	require.NoError(t, w.Close())
	at := path.Join(proxy, module, "@v", version)
	write(t, at+".zip", packed.String())
	write(t, at+".mod", read(t, dir+"/go.mod"))
	write(t, at+".info", `{"Version": "`+version+`"}`)
}

func goTool(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	var said bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = dir, &said
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.Output()
	require.NoError(t, err, "go %s: %s%s", args, out, &said)
	return strings.TrimSpace(string(out))
}

func read(t *testing.T, name string) string {
	b, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(b)
}

func write(t *testing.T, name, text string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
}

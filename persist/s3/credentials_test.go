package s3

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials/ssocreds"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
)

// TestMain hides the machine's AWS settings and proxies from all tests, and keeps them from looking up a host.
func TestMain(m *testing.M) {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("a test must reach only its own servers")
	}}
	home, err := os.MkdirTemp("", "home")
	if err != nil {
		log.Fatal(err)
	}
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	for _, variable := range isolatedEnv(home) {
		name, value, _ := strings.Cut(variable, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}
	if err != nil {
		log.Fatal(err)
	}
	m.Run()
	if err := os.RemoveAll(home); err != nil {
		log.Fatal(err)
	}
}

// isolatedEnv returns an environment in which the SDK reads only files in home, and never asks the metadata service.
// It names the files, because the SDK derives their default paths from HOME before any test starts.
func isolatedEnv(home string, more ...string) []string {
	return append([]string{
		"HOME=" + home, "USERPROFILE=" + home, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_CONFIG_FILE=" + filepath.Join(home, "config"),
		"AWS_SHARED_CREDENTIALS_FILE=" + filepath.Join(home, "credentials"),
	}, more...)
}

// configure changes to a new home directory with the given config file, and sets the space-separated variables in env.
// The directory also has the files token and bundle.
func configure(t *testing.T, env, config string) {
	home := t.TempDir()
	t.Chdir(home)
	for _, variable := range isolatedEnv(home, strings.Fields(envSources+env)...) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	require.NoError(t, os.WriteFile("config", []byte(config), 0o600))
	require.NoError(t, os.WriteFile("token", []byte("made-up-token"), 0o600))
	require.NoError(t, os.WriteFile("bundle", certificate(), 0o600))
	if strings.Contains(config, "credential_process") && runtime.GOOS == "windows" {
		t.Skip("needs a POSIX shell")
	}
}

// certificate returns the certificate of httptest's servers.
var certificate = sync.OnceValue(func() []byte {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
})

// Parts of configurations.
const (
	envKeys      = " AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=made-up "
	envPod       = " AWS_WEB_IDENTITY_TOKEN_FILE=token AWS_ROLE_ARN=arn:aws:iam::1:role/pod "
	envContainer = " AWS_CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1:1/container?made-up "
	envSources   = " AWS_ENDPOINT_URL_STS=http://127.0.0.1:1 AWS_ENDPOINT_URL_SSO=http://127.0.0.1:1 "
	envMock      = " AWS_ENDPOINT_URL=http://127.0.0.1:1 "
	fileKeys     = "aws_access_key_id = file\naws_secret_access_key = made-up\n"
	fileRole     = "role_arn = arn:aws:iam::1:role/backup\n"
	fileSignOn   = "sso_start_url = start\nsso_region = north\nsso_account_id = 1\nsso_role_name = backup\n"
)

// A fakeAWS is a transport that plays S3 and the sources of credentials, without using the network. The access keys
// that it issues are named for their source and numbered, and are valid for an hour.
type fakeAWS struct {
	source http.HandlerFunc // if not nil, replaces the sources

	mu     sync.Mutex
	issued int
	last   string // the access key, region and host of the last DELETE
}

func (f *fakeAWS) RoundTrip(r *http.Request) (*http.Response, error) {
	isSource := r.Method == http.MethodPost || !strings.Contains(r.URL.String(), "backups")
	handler := f.serveS3
	if isSource {
		handler = f.issue
		if f.source != nil {
			handler = f.source
		}
	}
	response, err := transportTo(handler)(r)
	if r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	return response, err
}

func (f *fakeAWS) serveS3(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("location") {
		fmt.Fprint(w, "<LocationConstraint>reported</LocationConstraint>")
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	scope := strings.Split(credential, "/")
	f.last = scope[0] + " " + scope[2] + " " + r.URL.Host
	w.WriteHeader(http.StatusNoContent)
}

func (f *fakeAWS) issue(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.issued++
	end := time.Now().Add(time.Hour).UTC()
	switch r.URL.Path {
	case "/container":
		fmt.Fprintf(w, `{"AccessKeyId": "container%d", "SecretAccessKey": "made-up", "Expiration": %q}`,
			f.issued, end.Format(time.RFC3339))
	case "/federation/credentials":
		fmt.Fprintf(w, `{"roleCredentials": {"accessKeyId": "sso%d", "secretAccessKey": "made-up",
			"sessionToken": "made-up", "expiration": %d}}`, f.issued, end.UnixMilli())
	default:
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s%d</AccessKeyId>
			<SecretAccessKey>made-up</SecretAccessKey><SessionToken>made-up</SessionToken><Expiration>%s</Expiration>
			</Credentials></%[1]sResult></%[1]sResponse>`,
			r.FormValue("Action"), filepath.Base(r.FormValue("RoleArn")), f.issued, end.Format(time.RFC3339))
	}
}

func (f *fakeAWS) open(t *testing.T, o Options) persist.Bucket {
	o.Transport = f
	return mustOpen(t, "s3://backups", o)
}

// request sends a request to b, and returns its access key, region and host.
func (f *fakeAWS) request(t *testing.T, b persist.Bucket) []string {
	require.NoError(t, b.Delete(t.Context(), "log/1"))
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Fields(f.last)
}

func TestIdentityIsThatOfTheSDK(t *testing.T) {
	const process = `credential_process = echo '{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "s"}'`
	for name, c := range map[string]struct{ env, config, key string }{
		"keys first":              {envKeys + envPod + envContainer, "[default]\n" + fileKeys, "env"},
		"a pod before a profile":  {envPod, "[default]\n" + fileKeys, "pod1"},
		"a profile before a task": {envContainer, "[default]\n" + fileKeys, "file"},
		"a named profile":         {"AWS_PROFILE=work", "[profile work]\n" + fileKeys, "file"},
		"a profile without keys":  {envContainer + "AWS_PROFILE=work", "[profile work]\nregion = a", "container1"},
		"a role beside keys":      {"", "[default]\nsource_profile = default\n" + fileRole + fileKeys, "backup1"},
		"a role of a task": {
			envContainer, "[default]\ncredential_source = EcsContainer\n" + fileRole, "backup2",
		},
		"a pod in a profile": {"", "[default]\nweb_identity_token_file = token\n" + fileRole, "backup1"},
		"single sign-on":     {"", "[default]\n" + fileSignOn, "sso1"},
		"a program":          {"", "[default]\n" + process, "process"},
		"a CA bundle":        {envPod + "AWS_CA_BUNDLE=bundle", "", "pod1"},
	} {
		t.Run(name, func(t *testing.T) {
			configure(t, envMock+c.env, c.config)
			session, err := ssocreds.StandardCachedTokenFilepath("start")
			require.NoError(t, err)
			require.NoError(t, os.MkdirAll(filepath.Dir(session), 0o700))
			const token = `{"accessToken": "made-up", "expiresAt": "2999-01-01T00:00:00Z"}`
			require.NoError(t, os.WriteFile(session, []byte(token), 0o600))

			var f fakeAWS
			require.Equal(t, c.key, f.request(t, f.open(t, Options{}))[0])
		})
	}
}

func TestProfileHasRegionAndEndpoint(t *testing.T) {
	const profile = "[default]\nregion = north\nendpoint_url = http://127.0.0.1:2\n" + fileKeys
	const services = profile + "services = own\n[services own]\ns3 =\n  endpoint_url = http://127.0.0.1:3\n"
	keys := Options{AccessKey: "own", SecretKey: secretKey}
	keysAndEndpoint := Options{AccessKey: "own", SecretKey: secretKey, Endpoint: "http://127.0.0.1:4"}
	for name, c := range map[string]struct {
		env, config string
		options     Options
		want        string
	}{
		"a profile":          {"", profile, Options{}, "file north 127.0.0.1:2"},
		"an endpoint for S3": {"", services, Options{}, "file north 127.0.0.1:3"},
		"the environment":    {envMock + "AWS_REGION=south", services, Options{}, "file south 127.0.0.1:1"},
		"options": {
			envMock + "AWS_REGION=south", services, Options{Region: "west", Endpoint: "http://127.0.0.1:4"},
			"file west 127.0.0.1:4",
		},
		"no region":            {envMock + envPod, "", Options{}, "pod1 reported 127.0.0.1:1"},
		"keys":                 {"", profile, keys, "own north 127.0.0.1:2"},
		"keys and an endpoint": {"", profile, keysAndEndpoint, "own reported 127.0.0.1:4"},
	} {
		t.Run(name, func(t *testing.T) {
			configure(t, c.env, c.config)
			var f fakeAWS
			require.Equal(t, strings.Fields(c.want), f.request(t, f.open(t, c.options)))
		})
	}

	configure(t, envMock+"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", services)
	s, err := loadSettings(Options{})
	require.NoError(t, err)
	require.Empty(t, s.endpoint)
}

func TestBrokenConfigurationFailsOpenUnlessOptionsHaveKeys(t *testing.T) {
	for want, c := range map[string]struct{ env, config string }{
		"profile, typo":       {"AWS_PROFILE=typo", "[default]\n" + fileKeys},
		"partial credentials": {"", "[default]\naws_secret_access_key = made-up"},
		"of profile typo":     {"", "[default]\nsource_profile = typo\n" + fileRole},
		"MFA":                 {"", "[default]\nsource_profile = default\nmfa_serial = 1\n" + fileRole + fileKeys},
		"max_attempts":        {"", "[default]\nmax_attempts = 3\n  made-up\n"},
		"role ARN is not set": {"AWS_WEB_IDENTITY_TOKEN_FILE=token", ""},
		"open typo":           {"AWS_CA_BUNDLE=typo", ""},
		"FULL_URI":            {"AWS_CONTAINER_CREDENTIALS_FULL_URI=http://a:made-up@127.0.0.1:x", ""},
	} {
		t.Run(want, func(t *testing.T) {
			configure(t, envMock+"AWS_REGION=south "+c.env, c.config)
			var f fakeAWS
			_, err := Open("s3://backups", Options{Transport: &f})
			requireFailure(t, err, want)

			b := f.open(t, Options{AccessKey: "own", SecretKey: secretKey})
			require.Equal(t, []string{"own", "south", "127.0.0.1:1"}, f.request(t, b))
		})
	}
}

func TestFailedSourceFailsAllMethods(t *testing.T) {
	respond := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
	}
	const refusal = "<ErrorResponse><Error><Code>%s</Code><Message>made-up</Message></Error></ErrorResponse>"
	for want, c := range map[string]struct {
		env, config string
		source      http.HandlerFunc
		temporary   bool
	}{
		"no EC2 IMDS role found":        {},
		"open typo":                     {env: envPod + envContainer + "AWS_WEB_IDENTITY_TOKEN_FILE=typo"},
		"SSO token":                     {config: "[default]\n" + fileSignOn},
		"exit status 3":                 {config: "[default]\ncredential_process = echo made-up && exit 3"},
		"not printed valid credentials": {config: "[default]\ncredential_process = echo made-up"},
		"WebIdentity, AccessDenied":     {env: envPod, source: respond(403, fmt.Sprintf(refusal, "AccessDenied"))},
		"Throttling": {
			env: envPod, source: respond(400, fmt.Sprintf(refusal, "Throttling")), temporary: true,
		},
		"HTTP 401":    {env: envContainer, source: respond(401, "made-up")},
		"HTTP 503":    {env: envContainer, source: respond(503, "made-up"), temporary: true},
		"malformed":   {env: envContainer, source: respond(200, `{"Expiration": "made-up"}`)},
		"lacks a key": {env: envContainer, source: respond(200, `{"SecretAccessKey": "made-up"}`)},
	} {
		t.Run(want, func(t *testing.T) {
			configure(t, envMock+c.env, c.config)
			f := fakeAWS{source: c.source}
			for _, err := range errorsOfAllMethods(t, f.open(t, Options{})) {
				requireFailure(t, err, want)
				require.Equal(t, c.temporary, temporary(t, err))
			}
			require.Empty(t, f.last)
		})
	}
}

func TestCredentialsAreRenewedBeforeTheyExpire(t *testing.T) {
	configure(t, envMock+envPod, "")
	synctest.Test(t, func(t *testing.T) {
		var f fakeAWS
		b := f.open(t, Options{})
		require.Equal(t, "pod1", f.request(t, b)[0])
		time.Sleep(time.Hour / 2)
		require.Equal(t, "pod1", f.request(t, b)[0])
		time.Sleep(time.Hour/2 - time.Second)
		require.Equal(t, "pod2", f.request(t, b)[0])
	})
}

func TestCallersStopWaitingForCredentials(t *testing.T) {
	configure(t, envMock+envContainer, "")
	synctest.Test(t, func(t *testing.T) {
		f := fakeAWS{source: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }}
		b := f.open(t, Options{Region: "north"})
		start := time.Now()
		for _, call := range []func(ctx context.Context) error{
			func(ctx context.Context) error { return b.Delete(ctx, "log/1") },
			func(ctx context.Context) error { return b.Create(ctx, "log/1", filler(0), 1) },
			func(ctx context.Context) error {
				_, err := b.Open(ctx, "log/1")
				return err
			},
			func(ctx context.Context) error {
				_, err := listAll(ctx, b, "log/", "")
				return err
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			require.ErrorIs(t, call(ctx), context.DeadlineExceeded)
			cancel()
		}
		require.Equal(t, 4*time.Second, time.Since(start))

		err := b.Delete(t.Context(), "log/1")
		requireFailure(t, err, "found no AWS credentials")
		require.True(t, temporary(t, err), err)
		require.Equal(t, roleTimeout, time.Since(start))
	})
}

func TestDefaultTransportTrustsCABundle(t *testing.T) {
	var f fakeAWS
	server := httptest.NewTLSServer(http.HandlerFunc(f.serveS3))
	defer server.Close()
	configure(t, envKeys+"AWS_CA_BUNDLE=bundle", "")
	require.Equal(t, "env", f.request(t, mustOpen(t, "s3://backups", Options{Endpoint: server.URL}))[0])
}

package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// isolate hides the machine's AWS settings. It changes to a new home directory, which has the given files in .aws.
func isolate(t *testing.T, files map[string]string) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Chdir(home)
	require.NoError(t, os.Mkdir(".aws", 0o700))
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(".aws", name), []byte(text), 0o600))
	}
}

// sendRole responds to all requests for the credentials of a machine or a container.
func sendRole(w http.ResponseWriter, r *http.Request) {
	if strings.HasSuffix(r.URL.Path, "/") || r.Method == http.MethodPut {
		fmt.Fprint(w, "name")
		return
	}
	fmt.Fprint(w, `{"Code": "Success", "AccessKeyId": "role", "SecretAccessKey": "made-up"}`)
}

// retrieve returns the credentials of a chain whose requests for a role call handler, without using the network.
func retrieve(handler http.HandlerFunc) (credentials.Value, error) {
	c := &chain{client: &http.Client{Transport: transportTo(handler)}}
	c.role.Endpoint = "http://127.0.0.1:1"
	return c.Retrieve()
}

func TestFirstConfiguredSourceDecides(t *testing.T) {
	type table = map[string]string
	const keys = "aws_access_key_id = file\naws_secret_access_key = made-up\n"
	for name, c := range map[string]struct {
		env, files table
		key, err   string
	}{
		"nothing":             {key: "role"},
		"no home":             {env: table{"HOME": "", "USERPROFILE": ""}, key: "role"},
		"only a region":       {files: table{"config": "[default]\nregion = north"}, key: "role"},
		"only other profiles": {files: table{"credentials": "[work]\n" + keys}, key: "role"},
		"the default profile": {files: table{"credentials": "[default]\n" + keys}, key: "file"},
		"a named profile": {
			env: table{"AWS_PROFILE": "work"}, files: table{"config": "[profile work]\n" + keys}, key: "file",
		},
		"keys before a profile": {
			env:   table{"AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "made-up"},
			files: table{"credentials": "[default]\n" + keys}, key: "env",
		},

		"only an access key": {env: table{"AWS_ACCESS_KEY_ID": "made-up"}, err: "AWS_SECRET_ACCESS_KEY: a key is missing"},
		"only a secret key":  {env: table{"AWS_SECRET_ACCESS_KEY": "made-up"}, err: "a key is missing"},
		"only a token":       {env: table{"AWS_SESSION_TOKEN": "made-up"}, err: "a key is missing"},
		"a mistyped profile": {
			env: table{"AWS_PROFILE": "typo"}, files: table{"credentials": "[work]\n" + keys},
			err: `"typo" (AWS_PROFILE): the shared files have no such profile`,
		},
		"a profile without files": {env: table{"AWS_PROFILE": "work"}, err: `"work" (AWS_PROFILE): open `},
		"a profile without keys": {
			env: table{"AWS_PROFILE": "work"}, files: table{"config": "[profile work]\nregion = north"},
			err: "a key is missing",
		},
		"a profile with one key": {files: table{"credentials": "[default]\naws_access_key_id = made-up"}, err: "partial"},
		"a profile with a role":  {files: table{"config": "[default]\nrole_arn = other"}, err: "a key is missing"},
		"a missing program": {
			files: table{"config": "[default]\ncredential_process = no-such-program made-up"}, err: "credential_process",
		},
		"a missing file":   {env: table{"AWS_SHARED_CREDENTIALS_FILE": "typo"}, err: "open typo"},
		"a missing config": {env: table{"AWS_CONFIG_FILE": "typo"}, err: "open typo"},
		"a named file without the profile": {
			env: table{"AWS_SHARED_CREDENTIALS_FILE": ".aws/other"}, files: table{"other": ""}, err: "no such profile",
		},
		"a corrupt file":          {files: table{"credentials": "[default]\nmade-up"}, err: "cannot parse"},
		"a role without a token":  {env: table{"AWS_ROLE_ARN": "other"}, err: "without AWS_WEB_IDENTITY_TOKEN_FILE"},
		"a missing token file":    {env: table{"AWS_WEB_IDENTITY_TOKEN_FILE": "typo"}, err: "open typo"},
		"a token without its URI": {env: table{"AWS_CONTAINER_AUTHORIZATION_TOKEN": "made-up"}, err: "FULL_URI"},
	} {
		t.Run(name, func(t *testing.T) {
			isolate(t, c.files)
			for name, value := range c.env {
				t.Setenv(name, value)
			}
			value, err := retrieve(sendRole)
			if c.err != "" {
				requireFailure(t, err, c.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.key, value.AccessKeyID)
		})
	}
}

func TestMachineWithoutRoleFails(t *testing.T) {
	isolate(t, nil)
	_, err := retrieve(http.NotFound)
	requireFailure(t, err, "the shared files or the machine's role: 404")
}

func TestMistypedProfileFailsAllMethods(t *testing.T) {
	role := httptest.NewServer(http.HandlerFunc(sendRole))
	defer role.Close()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	}))
	defer service.Close()
	isolate(t, map[string]string{"config": ""})
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.URL+"/role")
	t.Setenv("AWS_PROFILE", "typo")

	b := mustOpen(t, "s3://backups", Options{Endpoint: service.URL, Region: "us-east-1"})
	for _, err := range errorsOfAllMethods(t, b) {
		requireFailure(t, err, "no such profile")
		require.False(t, temporary(t, err))
	}
	t.Setenv("AWS_PROFILE", "")
	require.NoError(t, b.Delete(t.Context(), "log/1"))
}

package s3

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/residedb/reside/internal/base/asynclog"
)

func credentialsOf(o Options) (*credentials.Credentials, error) {
	if o.AccessKey != "" && o.SecretKey != "" {
		return credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken), nil
	}
	if o.AccessKey != "" || o.SecretKey != "" || o.SessionToken != "" {
		return nil, errors.New("s3: static credentials need both AccessKey and SecretKey")
	}
	return credentials.New(&chain{client: &http.Client{Transport: o.Transport, Timeout: roleTimeout}}), nil
}

// A chain takes credentials from the first source that is configured. Unlike credentials.Chain, it does not try the
// next source after a failure, because that would act under another identity.
type chain struct {
	client  *http.Client // for roles and single sign-on
	env     credentials.EnvAWS
	profile credentials.FileAWSCredentials
	role    credentials.IAM
	current credentials.Provider // nil until a source has succeeded
}

func (c *chain) IsExpired() bool { return c.current == nil || c.current.IsExpired() }

func (c *chain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(&credentials.CredContext{})
}

func (c *chain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	c.current = nil
	source, description, err := c.source()
	if err != nil {
		return credentials.Value{}, err
	}

	// The client in cc accepts only the responses of S3.
	own := *cc
	own.Client = c.client
	value, err := source.RetrieveWithCredContext(&own)
	if err != nil {
		return credentials.Value{}, asynclog.Errorf("found no credentials in %s: %s", description, sourceFailure(err))
	}
	if value.AccessKeyID == "" || value.SecretAccessKey == "" {
		return credentials.Value{}, asynclog.Errorf("found no credentials in %s: a key is missing", description)
	}
	c.current = source
	return value, nil
}

// source returns the first source that is configured, even if only in part, and its description.
func (c *chain) source() (source credentials.Provider, description string, err error) {
	if anySet("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_ACCESS_KEY", "AWS_SECRET_KEY") {
		return &c.env, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", nil
	}

	inCredentials, err := hasDefaultIdentity("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, "", err
	}
	inConfig, err := hasDefaultIdentity("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, "", err
	}
	if inCredentials || inConfig || anySet("AWS_PROFILE", "AWS_SHARED_CREDENTIALS_FILE") {
		return &c.profile, `the profile "` + cmp.Or(os.Getenv("AWS_PROFILE"), "default") + `" (AWS_PROFILE)`, nil
	}

	switch {
	case anySet("AWS_WEB_IDENTITY_TOKEN_FILE"):
		return &c.role, "the role of AWS_WEB_IDENTITY_TOKEN_FILE", nil
	case anySet("AWS_ROLE_ARN"):
		return nil, "", asynclog.Errorf("AWS_ROLE_ARN is set without AWS_WEB_IDENTITY_TOKEN_FILE")
	case anySet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"):
		return &c.role, "the container's role", nil
	case anySet("AWS_CONTAINER_AUTHORIZATION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"):
		return nil, "", asynclog.Errorf("a container's token is set without AWS_CONTAINER_CREDENTIALS_FULL_URI")
	}
	return &c.role, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the shared files or the machine's role", nil
}

func anySet(variables ...string) bool {
	return slices.ContainsFunc(variables, func(name string) bool { return os.Getenv(name) != "" })
}

// identityKey matches the settings of a profile that select an identity, in contrast to a region, for example.
var identityKey = regexp.MustCompile(`^(aws_(access|secret|session)_|sso_|role_arn|credential_process|login_session)`)

// hasDefaultIdentity reports whether the default profile in a shared file selects an identity. The file is named by
// the environment variable, or else is ~/.aws/base, which need not exist.
func hasDefaultIdentity(variable, base string) (bool, error) {
	path := os.Getenv(variable)
	if path == "" {
		home, _ := os.UserHomeDir() // a service may have none
		path = filepath.Join(home, ".aws", base)
		_, err := os.Stat(path)
		exists := home != "" && err == nil
		if !exists {
			return false, nil
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return false, asynclog.Errorf("cannot read the shared %s file (%s): %v", base, variable, err)
	}
	file, err := ini.Load(text)
	if err != nil {
		// The parser's error quotes a line, which may hold a key.
		return false, asynclog.Errorf("cannot parse the shared %s file %s", base, path)
	}
	keys := slices.Concat(file.Section("default").KeyStrings(), file.Section("profile default").KeyStrings())
	return slices.ContainsFunc(keys, identityKey.MatchString), nil
}

// safeText matches the beginnings of the client's errors that quote neither a file nor the body of a response.
var safeText = regexp.MustCompile(`^(profile (has|defines) .*|cached SSO token is expired.*|invalid credential process` +
	`|fetching SSO role credentials: \d{3}|uri host is not a loopback address|No IAM roles attached|\d{3}\b)`)

// sourceFailure describes the error of a source of credentials without secrets.
func sourceFailure(err error) string {
	var (
		file    *fs.PathError
		start   *exec.Error
		exit    *exec.ExitError
		refusal credentials.ErrorResponse
	)
	switch {
	case errors.As(err, &file):
		return file.Error()
	case errors.As(err, &start):
		return "credential_process: " + start.Err.Error()
	case errors.As(err, &exit):
		return "credential_process: " + exit.Error()
	case errors.As(err, &refusal) && identifier.MatchString(refusal.STSError.Code):
		return refusal.STSError.Code
	case strings.HasPrefix(err.Error(), `section "`):
		return "the shared files have no such profile"
	}
	return cmp.Or(causeOf(err), safeText.FindString(err.Error()), asynclog.Cause(err))
}

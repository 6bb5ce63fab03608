package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/residedb/reside/persist"
)

const (
	idleConnections = 64 // a store has at most this many requests in flight
	dialTimeout     = 5 * time.Second
)

// Options configures the connection to the service. The zero value uses the environment and AWS's shared
// files.
type Options struct {
	// Endpoint is the URL of the service, such as "http://localhost:8333". The default is the environment variable
	// AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, the profile's endpoint_url, or else Amazon S3.
	Endpoint string

	// Region is the region of the bucket. The default is the environment variable AWS_REGION or AWS_DEFAULT_REGION, the
	// profile's region, or else the region that the service reports.
	Region string

	// AccessKey and SecretKey are static credentials, and must be set together. Temporary credentials also have a
	// SessionToken. With keys, a profile that cannot be loaded is ignored. With keys and an Endpoint, neither the
	// profile nor AWS_CA_BUNDLE is used. The default is the credentials that AWS's SDK finds.
	AccessKey    string
	SecretKey    string
	SessionToken string

	// Transport sends all HTTP requests, including those for role credentials. The default is a transport that uses
	// the proxy in the environment and the certificates in AWS_CA_BUNDLE or the profile's ca_bundle, waits five seconds
	// for a connection, and keeps 64 idle ones.
	Transport http.RoundTripper
}

// Open returns the bucket at url, which has the form "s3://bucket/prefix". The prefix is optional, may contain
// slashes, and is not unescaped. Open reads the environment and the shared files, and fails if the profile is missing
// or invalid. It sends no request, so the bucket's methods report wrong credentials and a missing bucket. The result
// need not be closed.
func Open(url string, o Options) (persist.Bucket, error) {
	name, prefix, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	hasKeys := o.AccessKey != "" && o.SecretKey != ""
	if !hasKeys && o.AccessKey+o.SecretKey+o.SessionToken != "" {
		return nil, errors.New("s3: static credentials need both AccessKey and SecretKey")
	}
	defaults, err := loadSettings(o)
	if err != nil {
		return nil, err
	}
	client, err := newClient(o, defaults)
	if err != nil {
		return nil, err
	}
	return &bucket{client: client, credentials: sdkCredentials{defaults.credentials}, name: name, prefix: prefix}, nil
}

// parseURL returns the bucket of an S3 URL, and its prefix, which is empty or ends with a slash. Its errors do not
// quote the URL, which may contain a secret.
func parseURL(text string) (name, prefix string, err error) {
	rest, hasScheme := strings.CutPrefix(text, "s3://")
	name, prefix, _ = strings.Cut(rest, "/")
	switch {
	case !hasScheme:
		return "", "", errors.New("s3: the URL must be like s3://bucket/prefix; set a server's URL as the endpoint")
	case strings.ContainsAny(name, ":@"):
		return "", "", errors.New("s3: the URL must not contain credentials or a port; use options or the environment")
	case strings.ContainsAny(rest, "?#"):
		return "", "", errors.New("s3: the URL must not have a query or a fragment; use options or the environment")
	case s3utils.CheckValidBucketName(name) != nil:
		return "", "", errors.New("s3: the URL needs a bucket name of 3 to 63 letters, digits, dots and hyphens")
	case prefix == "":
		return name, "", nil
	}

	// Some servers and proxies clean paths, so that two such prefixes would share their objects.
	prefix = strings.TrimSuffix(prefix, "/")
	for element := range strings.SplitSeq(prefix, "/") {
		if element == "" || element == "." || element == ".." {
			return "", "", errors.New(`s3: the URL's prefix must not have an empty, "." or ".." element`)
		}
	}
	return name, prefix + "/", nil
}

func newClient(o Options, defaults settings) (*minio.Core, error) {
	const amazon = "https://s3.amazonaws.com"
	endpoint, err := parseEndpoint(cmp.Or(o.Endpoint, defaults.endpoint, amazon))
	if err != nil {
		return nil, err
	}
	secure := endpoint.Scheme == "https"
	if o.Transport == nil {
		transport, err := minio.DefaultTransport(secure)
		if err != nil {
			return nil, fmt.Errorf("s3: %w", err)
		}
		transport.DialContext = (&net.Dialer{Timeout: dialTimeout}).DialContext
		transport.MaxIdleConnsPerHost = idleConnections
		if secure && defaults.roots != nil {
			transport.TLSClientConfig.RootCAs = defaults.roots
		}
		o.Transport = transport
	}
	creds := credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken)
	if defaults.credentials != nil {
		creds = credentials.New(sdkCredentials{defaults.credentials})
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds:      creds,
		Secure:     secure,
		Transport:  checkedTransport{o.Transport},
		Region:     cmp.Or(o.Region, defaults.region),
		MaxRetries: 1, // counts attempts; the caller retries
	})
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	return client, nil
}

// parseEndpoint parses the URL of a service. Its errors do not quote the URL, which may contain a secret.
func parseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return nil, errors.New("s3: the endpoint must be a URL like https://host or http://host:port")
	}
	if u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("s3: the endpoint must not contain credentials, a path or a query")
	}
	return u, nil
}

package s3

import (
	"cmp"
	"context"
	"crypto/x509"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/residedb/reside/internal/base/asynclog"
)

const (
	roleTimeout  = 5 * time.Second // of each request for credentials, which outlives a canceled caller
	renewalLead  = time.Minute     // so that credentials do not expire between signing and sending
	globalRegion = "aws-global"    // selects the endpoint of STS that needs no region
)

// settings are the defaults for Options that the environment and AWS's shared files provide.
type settings struct {
	endpoint    string
	region      string
	roots       *x509.CertPool          // nil for those of the system
	credentials aws.CredentialsProvider // nil if Options has keys
}

// loadSettings returns the defaults for o. It sends no request.
func loadSettings(o Options) (settings, error) {
	environment := settings{
		endpoint: cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")),
		region:   cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	}
	hasKeys := o.AccessKey != ""
	if hasKeys && o.Endpoint != "" {
		// The profile describes another service, whose region this one may reject.
		return environment, nil
	}
	s, err := loadProfile(o, environment)
	switch {
	case err != nil && hasKeys:
		return environment, nil
	case err != nil:
		return settings{}, asynclog.Errorf("s3: load the AWS configuration: %s", withoutSecrets(err))
	case hasKeys:
		s.credentials = nil
	}
	return s, nil
}

// loadProfile completes the settings of the environment with those that the SDK finds.
func loadProfile(o Options, s settings) (settings, error) {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx, sdkOptions(o)...)
	if err != nil {
		return settings{}, err
	}
	s.credentials = cfg.Credentials
	if cfg.Region != globalRegion {
		s.region = cfg.Region
	}
	if client, ok := cfg.HTTPClient.(*awshttp.BuildableClient); ok {
		s.roots = client.GetTransport().TLSClientConfig.RootCAs
	}

	// The SDK leaves the choice between the endpoint for S3 and that for all services to its own S3 client.
	for _, source := range cfg.ConfigSources {
		if profile, ok := source.(config.SharedConfig); ok {
			forS3, _, err := profile.GetServiceBaseEndpoint(ctx, "S3")
			if err != nil {
				return settings{}, err
			}
			s.endpoint = cmp.Or(s.endpoint, forS3, profile.BaseEndpoint)
		}
	}
	ignore, _, err := config.GetIgnoreConfiguredEndpoints(ctx, cfg.ConfigSources)
	if ignore {
		s.endpoint = ""
	}
	return s, err
}

func sdkOptions(o Options) []func(*config.LoadOptions) error {
	steps := []func(*middleware.Stack) error{addTimeout}
	if o.Transport != nil {
		steps = append(steps, sendWith(o.Transport))
	}
	options := []func(*config.LoadOptions) error{
		config.WithAPIOptions(steps),
		config.WithDefaultRegion(cmp.Or(o.Region, globalRegion)),
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // the mode "auto" sends a request
		config.WithLogger(logging.Nop{}),
		config.WithRetryer(func() aws.Retryer { return aws.NopRetryer{} }), // the caller retries
		config.WithCredentialsCacheOptions(func(cache *aws.CredentialsCacheOptions) {
			cache.ExpiryWindow = max(cache.ExpiryWindow, renewalLead)
		}),
	}
	if o.AccessKey != "" {
		options = append(options, config.WithCredentialsProvider(aws.AnonymousCredentials{})) // skips the search
	}
	return options
}

// addTimeout limits a request of the SDK to roleTimeout.
func addTimeout(stack *middleware.Stack) error {
	limit := func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (
		middleware.InitializeOutput, middleware.Metadata, error,
	) {
		ctx, cancel := context.WithTimeout(ctx, roleTimeout)
		defer cancel()
		return next.HandleInitialize(ctx, in)
	}
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("ResideTimeout", limit), middleware.Before)
}

// sendWith makes transport the last step of the SDK's requests. config.WithHTTPClient would not do: it fails if a CA
// bundle is configured, and does not apply to the credentials of a container.
func sendWith(transport http.RoundTripper) func(*middleware.Stack) error {
	client := smithyhttp.NewClientHandlerWithOptions(&http.Client{Transport: transport})
	send := func(ctx context.Context, in middleware.DeserializeInput, _ middleware.DeserializeHandler) (
		middleware.DeserializeOutput, middleware.Metadata, error,
	) {
		response, metadata, err := client.Handle(ctx, in.Request)
		return middleware.DeserializeOutput{RawResponse: response}, metadata, err
	}
	return func(stack *middleware.Stack) error {
		return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("ResideTransport", send), middleware.After)
	}
}

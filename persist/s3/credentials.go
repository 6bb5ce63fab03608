package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsretry "github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/residedb/reside/internal/base/asynclog"
)

// sdkCredentials gives the S3 client the credentials of AWS's SDK, which caches and renews them.
type sdkCredentials struct{ source aws.CredentialsProvider }

// IsExpired reports true, so that the client does not cache the credentials a second time.
func (sdkCredentials) IsExpired() bool { return true }

func (c sdkCredentials) Retrieve() (credentials.Value, error) { return c.get(context.Background()) }

func (c sdkCredentials) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	return c.get(cmp.Or(cc.Context, context.Background()))
}

func (c sdkCredentials) get(ctx context.Context) (credentials.Value, error) {
	keys, err := c.source.Retrieve(ctx)
	switch {
	case ctx.Err() != nil:
		return credentials.Value{}, ctx.Err()
	case err != nil:
		return credentials.Value{}, &credentialsError{cause: withoutSecrets(err), temporary: isSourceBusy(err)}
	case !keys.HasKeys():
		return credentials.Value{}, &credentialsError{cause: "the response of " + keys.Source + " lacks a key"}
	}
	return credentials.Value{
		AccessKeyID:     keys.AccessKeyID,
		SecretAccessKey: keys.SecretAccessKey,
		SessionToken:    keys.SessionToken,
		SignerType:      credentials.SignatureV4,
	}, nil
}

// awaitCredentials waits until the SDK has valid credentials or ctx is done. It precedes the client's requests,
// because the client would wait for a renewal under a mutex, where other callers cannot be canceled.
func (b *bucket) awaitCredentials(ctx context.Context) error {
	if b.credentials.source == nil {
		return nil
	}
	_, err := b.credentials.get(ctx)
	return err
}

// A credentialsError is a failure to get credentials. It does not wrap the SDK's error, which may contain secrets.
type credentialsError struct {
	cause     string
	temporary bool
}

func (e *credentialsError) Error() string  { return "found no AWS credentials: " + e.cause }
func (e *credentialsError) Public() string { return e.Error() }

// isSourceBusy reports whether a source of credentials has failed temporarily.
func isSourceBusy(err error) bool {
	// The SDK's last resort is EC2's metadata service, which on any other machine never responds.
	operation, ok := errors.AsType[*smithy.OperationError](err)
	if ok && operation.ServiceID == imds.ServiceID && statusOf(err) == 0 {
		return false
	}
	return statusOf(err) == http.StatusTooManyRequests || errors.Is(err, context.DeadlineExceeded) ||
		awsretry.IsErrorRetryables(awsretry.DefaultRetryables).IsErrorRetryable(err).Bool()
}

// An httpError is an error of the SDK for a request. Its status is 0 if there was no response.
type httpError interface {
	error
	HTTPStatusCode() int
}

// statusOf returns the HTTP status in an error of the SDK, or 0.
func statusOf(err error) int {
	if response, ok := errors.AsType[httpError](err); ok {
		return response.HTTPStatusCode()
	}
	return 0
}

// withoutSecrets returns the text of an error of the SDK. The part that may quote a URL, a response or the output of
// a program is replaced by a description.
func withoutSecrets(err error) string {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		switch inner.(type) { //nolint:errorlint // the outermost of these errors
		case *processcreds.ProviderError, httpError, smithy.APIError, *smithy.DeserializationError, *url.Error:
			steps, _, found := strings.Cut(err.Error(), inner.Error())
			if !found {
				steps = ""
			}
			return steps + describeSourceError(inner)
		}
	}

	// The SDK starts some causes on a new line. Any other line continues a quoted setting, and may be a misplaced key.
	text, _, _ := strings.Cut(strings.ReplaceAll(err.Error(), ": \n ", ": "), "\n")
	return text
}

// describeSourceError describes the failure of a request or a program that provides credentials.
func describeSourceError(err error) string {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "credential_process: " + exit.Error()
	}
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		return "credential_process has not printed valid credentials"
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok && identifier.MatchString(refusal.ErrorCode()) {
		return refusal.ErrorCode()
	}
	if status := statusOf(err); status >= http.StatusMultipleChoices {
		return fmt.Sprintf("HTTP %d", status)
	}
	if _, ok := errors.AsType[*smithy.DeserializationError](err); ok {
		return "the response is malformed"
	}
	if request, ok := errors.AsType[*url.Error](err); ok && request.Op == "parse" {
		return "check AWS_CONTAINER_CREDENTIALS_FULL_URI and the endpoints"
	}
	return cmp.Or(causeOf(err), asynclog.Cause(err))
}

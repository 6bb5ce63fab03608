package s3

import (
	"bytes"
	"encoding/xml"
	"io"
	"net/http"
	"regexp"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
)

var errNotS3 = asynclog.Errorf("the response is not from S3; check the endpoint and any proxy")

// A checkedTransport rejects successful responses that S3 would not send. The client would take the page of a proxy
// for an empty listing, a stored object or the name of a region.
type checkedTransport struct{ http.RoundTripper }

func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		return response, nil
	}
	if err := checkResponse(request, response); err != nil {
		_ = response.Body.Close() // nothing was written
		return nil, err
	}
	return response, nil
}

// checkResponse returns errNotS3 if a successful response does not fit its request.
func checkResponse(request *http.Request, response *http.Response) error {
	query := request.URL.Query()
	switch {
	case request.Method == http.MethodDelete:
		return expect(response.StatusCode == http.StatusNoContent)
	case request.Header.Get("Range") != "":
		return expect(isObject(response))
	case response.StatusCode != http.StatusOK:
		return errNotS3
	case request.Method == http.MethodPut:
		body, err := io.ReadAll(io.LimitReader(response.Body, 1))
		if err != nil {
			return err
		}
		return expect(len(body) == 0)
	case query.Has("list-type"):
		return checkRoot(response, "ListBucketResult")
	case query.Has("location"):
		return checkRoot(response, "LocationConstraint", "CreateBucketConfiguration") // the second is SeaweedFS's
	case request.Method == http.MethodPost && query.Has("uploads"):
		return checkRoot(response, "InitiateMultipartUploadResult")
	case request.Method == http.MethodPost:
		// S3 may send the status of a completion before it knows the result.
		return checkRoot(response, "CompleteMultipartUploadResult", "Error")
	}
	return nil
}

func expect(fromS3 bool) error {
	if !fromS3 {
		return errNotS3
	}
	return nil
}

// pageType matches the media types of pages. Create stores application/octet-stream, but a tool that copies a backup
// may choose another type.
var pageType = regexp.MustCompile(`(?i)html|xml|json`)

// isObject reports whether a response can be an object, or a range of one.
func isObject(response *http.Response) bool {
	header := response.Header
	if header.Get("Last-Modified") == "" || pageType.MatchString(header.Get("Content-Type")) {
		return false
	}
	if header.Get("Content-Range") != "" {
		return response.StatusCode == http.StatusOK || response.StatusCode == http.StatusPartialContent
	}

	// If only the end of the connection ends the body, a cut one would appear complete.
	delimited := response.ContentLength >= 0 || len(response.TransferEncoding) > 0 || response.ProtoMajor > 1
	return response.StatusCode == http.StatusOK && delimited
}

// checkRoot checks that the body is XML whose root element has one of the names. The body can then be read again.
func checkRoot(response *http.Response, names ...string) error {
	const maxBytes = 16 << 20 // far above a page of 1,000 keys
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBytes))
	if err != nil {
		return err
	}
	_ = response.Body.Close() // nothing was written
	response.Body = io.NopCloser(bytes.NewReader(body))

	decoder := xml.NewDecoder(bytes.NewReader(body))
	for {
		token, err := decoder.Token()
		if err != nil {
			return errNotS3
		}
		if root, ok := token.(xml.StartElement); ok {
			return expect(slices.Contains(names, root.Name.Local))
		}
	}
}

//go:build linux

package kubernetes

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
)

// An object is a JSON object in a request.
type object = map[string]any

// An endpoint is an HTTP server that speaks JSON: the API server, or the service in a pod.
type endpoint struct {
	url       string
	token     string
	transport http.RoundTripper
}

// podEndpoint returns an endpoint that connects anew for each request, so that it notices a closed listener.
func podEndpoint(ip, port string) endpoint {
	return endpoint{url: "http://" + net.JoinHostPort(ip, port), transport: &http.Transport{DisableKeepAlives: true}}
}

// open sends a request, and returns the body of a successful response.
func (e endpoint) open(ctx context.Context, method, path string, body object) (io.ReadCloser, error) {
	var encoded bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&encoded).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, e.url+path, &encoded)
	if err != nil {
		return nil, err
	}
	if e.token != "" {
		request.Header.Set("Authorization", "Bearer "+e.token)
	}
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := e.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		text, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s %s: %s: %s", method, request.URL, response.Status, bytes.TrimSpace(text))
	}
	return response.Body, nil
}

// send sends a request and discards the response.
func (e endpoint) send(ctx context.Context, method, path string, body object) error {
	response, err := e.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, response) // lets the connection be reused
	return response.Close()
}

// get decodes the resource at path into result.
func (e endpoint) get(ctx context.Context, path string, result any) error {
	response, err := e.open(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()
	return json.NewDecoder(response).Decode(result)
}

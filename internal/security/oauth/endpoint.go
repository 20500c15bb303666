package oauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"tidemark/internal/base/network"
	"tidemark/internal/security/keystore"
)

// For a private CA, the JAAS module takes ssl.truststore.* options. The broker honors HTTPS_PROXY and HTTP_PROXY, does
// not follow redirects to other servers, and ignores the JVM's lists of allowed URLs and files.

// Limits of a request to an identity provider.
const (
	maxResponse    = 1 << 20
	maxRedirects   = 5
	defaultTimeout = 10 * time.Second
)

// Endpoint is the source of keys or tokens: a file, or the URL of an identity provider.
type Endpoint struct {
	url     *url.URL
	File    string          // "" unless the URL begins with file:
	tls     *tls.Config     // nil to use the system's CAs
	Timeout time.Duration   // limit for a whole request; 0 means defaultTimeout
	Network network.Network // nil means network.System
}

// ParseEndpoint reads an http:, https: or file: URL.
func ParseEndpoint(text string) (Endpoint, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil:
	case u.Scheme == "file" && u.Path+u.Opaque != "":
		return Endpoint{url: u, File: u.Path + u.Opaque}, nil
	case (u.Scheme == "http" || u.Scheme == "https") && u.Host != "":
		return Endpoint{url: u}, nil
	}
	return Endpoint{}, errors.New("the URL must have the form https://HOST/PATH, http://HOST/PATH or file:PATH")
}

// String returns the URL without the parts that may hold secrets.
func (e Endpoint) String() string {
	return cmp.Or(e.File, e.url.Scheme+"://"+e.url.Host+e.url.EscapedPath())
}

// Request sends one HTTP request, and returns the status and the body of the response.
func (e Endpoint) Request(ctx context.Context, method string, header http.Header, body io.Reader) (int, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, e.url.String(), body)
	if err != nil {
		return 0, nil, err
	}
	request.Header = header
	client := http.Client{Timeout: cmp.Or(e.Timeout, defaultTimeout), CheckRedirect: e.checkRedirect,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: e.tls, DisableKeepAlives: true,
			DialContext:       cmp.Or(e.Network, network.System).DialContext,
			ForceAttemptHTTP2: e.tls == nil}} // the default of a transport without DialContext
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, errors.Unwrap(err) // the outer error repeats the whole URL
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	if len(data) > maxResponse {
		return response.StatusCode, nil, fmt.Errorf("the response has more than %d bytes", maxResponse)
	}
	return response.StatusCode, data, err
}

// checkRedirect allows redirects only within the configured server, so that no other server is trusted or sent secrets.
func (e Endpoint) checkRedirect(next *http.Request, earlier []*http.Request) error {
	if next.URL.Scheme != e.url.Scheme || next.URL.Host != e.url.Host || len(earlier) > maxRedirects {
		return fmt.Errorf("the server redirects to %s; put the final URL into the settings", Endpoint{url: next.URL})
	}
	return nil
}

// UseTLS sets up an https: endpoint. As in Kafka, the ssl.* options of the JAAS module apply, and not the settings of
// the listener or client. system holds Java's system properties.
func (e *Endpoint) UseTLS(options, system map[string]string, read keystore.ReadFile, clock func() time.Time) error {
	if e.url.Scheme != "https" {
		return nil
	}
	settings := keystore.Settings(func(key string) (string, bool) {
		text, set := options[key]
		return text, set && key != "ssl.endpoint.identification.algorithm" // Java always checks the host of a URL
	})
	client, err := keystore.NewClient(settings.WithSystemProperties(system), read, clock)
	if err == nil {
		e.tls = client.ForHost(e.url.Hostname())
	}
	return err
}

// FetchKeys gets a JSON Web Key Set over HTTP.
func (e Endpoint) FetchKeys(ctx context.Context) (keys Keys, err error) {
	status, body, err := e.Request(ctx, http.MethodGet, http.Header{}, nil)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("the server responded with %d %s", status, http.StatusText(status))
	}
	if err == nil {
		keys, err = ParseKeys(body)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e, err)
	}
	return keys, nil
}

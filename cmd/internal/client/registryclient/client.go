// Package registryclient sends GET requests to the REST API of a schema registry.
//
// It does not use franz-go's client, which reads responses of any size, prints the user name in its errors, does not
// retry a throttled request, and has one TLS config for all hosts, whereas package keystore needs one for each.
package registryclient

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/security/keystore"
)

const (
	connectTimeout, requestTimeout = 5 * time.Second, 30 * time.Second
	maxResponseBytes               = 64 << 20
	// A temporary failure is retried with a doubling delay.
	retries, firstDelay = 3, 250 * time.Millisecond
)

// Client reads one registry, which may have several URLs. It is safe for concurrent use.
type Client struct {
	// OnOutage, if set, makes a request wait until the registry is available again. It is called when the wait begins.
	OnOutage func(error)

	ctx       context.Context
	servers   []server
	preferred atomic.Int64 // the server that responded last
}

type server struct {
	url         string // without credentials
	credentials http.Header
	transport   *http.Transport
}

// Close closes the connections.
func (c *Client) Close() {
	for _, s := range c.servers {
		s.transport.CloseIdleConnections()
	}
}

var (
	errUnavailable = errors.New("temporarily unavailable")
	errNoResponse  = errors.New("no response")
)

// Get implements [schemas.GetFunc].
func (c *Client) Get(path string, response any) error {
	err := c.getWithRetries(path, response)
	if c.OnOutage == nil || !isOutage(err) {
		return err
	}
	// A cheap request tells an outage from a request that always fails.
	for polls := 0; await.Sleep(c.ctx, cli.Backoff(polls+1)); polls++ {
		if !isOutage(c.getFromAny("/schemas/ids/1", new(any))) {
			return c.getWithRetries(path, response)
		}
		if polls == 0 {
			c.OnOutage(err)
		}
	}
	return err
}

func isOutage(err error) bool { return errors.Is(err, errUnavailable) || errors.Is(err, errNoResponse) }

func (c *Client) getWithRetries(path string, response any) error {
	for attempt := 0; ; attempt++ {
		err := c.getFromAny(path, response)
		if !errors.Is(err, errUnavailable) || attempt == retries || !await.Sleep(c.ctx, firstDelay<<attempt) {
			return err
		}
	}
}

func (c *Client) getFromAny(path string, response any) (err error) {
	first := int(c.preferred.Load())
	for n := range c.servers {
		i := (first + n) % len(c.servers)
		if err = c.servers[i].get(c.ctx, path, response); err != nil {
			err = fmt.Errorf("schema registry %s: %w", c.servers[i].url, err)
		}
		if err == nil || errors.Is(err, schemas.ErrNotFound) || errors.Is(err, schemas.ErrForbidden) {
			c.preferred.Store(int64(i))
			break
		}
	}
	return err
}

// get follows no redirect, which could take the credentials to another server.
func (s server) get(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("timed out after %s", requestTimeout))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	request.Header.Set("User-Agent", "tidemark/"+cli.Version)
	maps.Copy(request.Header, s.credentials)
	response, err := s.transport.RoundTrip(request)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return fmt.Errorf("%w; for a private CA, set %sssl.ca.location in the file of --command-config", err, prefix)
	} else if alert := keystore.PeerAlert(err); alert != nil {
		return fmt.Errorf("it rejected the TLS handshake (%w); check %sssl.*", alert, prefix)
	} else if err != nil {
		return fmt.Errorf("%w: %w", errNoResponse, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	path, _, _ = strings.Cut(path, "?")
	switch {
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("GET %s: HTTP %d: %w", path, response.StatusCode, s.explain(response.StatusCode))
	case err != nil:
		return fmt.Errorf("GET %s: %w: %w", path, errNoResponse, err)
	case len(body) > maxResponseBytes:
		return fmt.Errorf("GET %s: the response is larger than %d MiB", path, maxResponseBytes>>20)
	case json.Unmarshal(body, into) != nil:
		return fmt.Errorf("GET %s: the response (%.60q) is not a registry's JSON; the URL may lead to a web UI or a "+
			"login page", path, response.Header.Get("Content-Type"))
	}
	return nil
}

// explain does not use the body of the response, which may repeat the credentials.
func (s server) explain(status int) error {
	switch {
	case status == http.StatusUnauthorized && len(s.credentials) == 0:
		return errors.New("credentials are required; set basic.auth.user.info=USER:PASSWORD in the file of " +
			"--command-config")
	case status == http.StatusUnauthorized:
		return errors.New("the credentials were rejected; a registry often has other credentials than its cluster")
	case status == http.StatusForbidden:
		return fmt.Errorf("%w: this user needs permission to read the subjects", schemas.ErrForbidden)
	case status == http.StatusNotFound:
		return schemas.ErrNotFound
	case status == http.StatusTooManyRequests || status >= http.StatusInternalServerError:
		return errUnavailable
	case status/100 == 3:
		return errors.New("redirects are not followed; specify the URL of the REST API itself")
	}
	return errors.New("unexpected status; check the URL, and whether it needs https")
}

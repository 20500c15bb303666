package registryclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clientfile"
)

const prefix = "schema.registry."

// URLKey is the client setting with the URLs of the registry.
const URLKey = prefix + "url"

// IsURL reports whether text is meant as a URL rather than as a topic or a path.
func IsURL(text string) bool { return strings.Contains(text, "://") }

// New returns a client for a comma-separated list of URLs. It sends no request. If the settings name a registry, their
// password or token is sent only to its hosts.
func New(ctx context.Context, env *cli.Env, list string, settings cli.Properties) (*Client, error) {
	addresses, err := parseURLs(list)
	if err != nil {
		return nil, err
	}
	var trust cli.TLSClient
	if slices.ContainsFunc(addresses, func(a address) bool { return a.Scheme == "https" }) {
		if trust, err = loadTLS(env, settings); err != nil {
			return nil, fmt.Errorf("%sssl.*: %w", prefix, err)
		}
	} else if len(tlsSettings(settings)) > 0 {
		env.Advise("warning: %sssl.* has no effect, because the URL does not start with https://", prefix)
	}
	c, login := &Client{ctx: ctx}, credentials{env, settings, map[string]bool{}}
	for _, a := range addresses {
		s := server{url: strings.TrimRight(a.String(), "/"), transport: &http.Transport{Proxy: http.ProxyFromEnvironment,
			DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: 2 * connectTimeout}}
		if s.credentials, err = login.headers(a); err != nil {
			return nil, err
		}
		if trust != nil {
			s.transport.TLSClientConfig = trust.ForHost(a.Hostname())
		}
		c.servers = append(c.servers, s)
	}
	login.adviseUnused()
	return c, nil
}

// address keeps the credentials apart from the URL, so that no message can contain them.
type address struct {
	*url.URL
	userInfo string
}

var errURL = errors.New("the schema registry's URL must have the form http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]")

// nextURL matches the comma between two URLs, but not one in a password.
var nextURL = cli.LazyRegexp(`(?i),\s*(https?://)`)

// parseURLs takes everything before the last @ as credentials, because generated secrets often have unescaped slashes.
func parseURLs(list string) (all []address, _ error) {
	for text := range strings.SplitSeq(nextURL().ReplaceAllString(strings.Trim(list, ", \t\r\n"), "\n$1"), "\n") {
		scheme, rest, ok := strings.Cut(strings.TrimSpace(text), "://")
		if !ok {
			scheme, rest = "http", scheme
		}
		at := strings.LastIndexByte(rest, '@')
		u, err := url.Parse(scheme + "://" + rest[at+1:])
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
			strings.ContainsAny(rest[at+1:], "?#,") {
			return nil, errURL
		}
		userInfo := rest[:max(at, 0)]
		if unescaped, err := url.PathUnescape(userInfo); err == nil {
			userInfo = unescaped
		}
		all = append(all, address{u, userInfo})
	}
	return all, nil
}

// tlsSettings returns the registry's ssl.* settings without their prefix.
func tlsSettings(settings cli.Properties) map[string]string {
	own := map[string]string{}
	for key, value := range settings {
		if strings.HasPrefix(key, prefix+"ssl.") {
			own[strings.TrimPrefix(key, prefix)] = value
		}
	}
	return own
}

// loadTLS ignores the ssl.* settings of the brokers, as Confluent's serializers do. A hosted registry often has a
// public certificate although the brokers have a private CA.
func loadTLS(env *cli.Env, settings cli.Properties) (cli.TLSClient, error) {
	file := clientfile.File{Settings: tlsSettings(settings)}
	if err := file.TranslateTLS(); err != nil {
		return nil, err
	}
	for _, warning := range file.Warnings {
		env.Advise("warning: schema registry: %s", warning)
	}
	trust, err := cli.LoadTLS(file.Settings)
	if err != nil {
		return nil, cli.AsFailure(err).WithCauses()
	}
	return trust, nil
}

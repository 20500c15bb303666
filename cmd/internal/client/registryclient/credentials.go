package registryclient

import (
	"cmp"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
)

// Each of these keys may also have the prefix "schema.registry.".
const (
	userInfoKey, basicSourceKey = "basic.auth.user.info", "basic.auth.credentials.source"
	tokenKey, bearerSourceKey   = "bearer.auth.token", "bearer.auth.credentials.source"
	clusterKey, poolKey         = "bearer.auth.logical.cluster", "bearer.auth.identity.pool.id"
)

// credentials turns settings into request headers, and warns about those that it does not use.
type credentials struct {
	env      *cli.Env
	settings cli.Properties
	handled  map[string]bool // the keys that were used or have had their warning
}

func (c credentials) get(key string) string {
	return strings.TrimSpace(cmp.Or(c.settings[prefix+key], c.settings[key]))
}

// markUsed marks a key, with and without the prefix, as handled if it has this value.
func (c credentials) markUsed(key, value string) {
	for _, spelling := range []string{prefix + key, key} {
		if strings.TrimSpace(c.settings[spelling]) == value {
			c.handled[spelling] = true
		}
	}
}

// headers returns the authentication headers for one address. It uses the first of these that exists: the user info in
// the address, basic.auth.user.info, the user info in schema.registry.url, and bearer.auth.token.
//
// If schema.registry.url is set, the credentials in the settings belong to its hosts. An address with another host or
// scheme gets none of them.
func (c credentials) headers(a address) (http.Header, error) {
	configured, _ := parseURLs(c.settings[URLKey])
	i := slices.IndexFunc(configured, func(b address) bool {
		return a.Scheme == b.Scheme && strings.EqualFold(a.Hostname(), b.Hostname())
	})
	userInfo := cmp.Or(a.userInfo, c.get(userInfoKey))
	if i >= 0 {
		userInfo = cmp.Or(userInfo, configured[i].userInfo)
	}
	otherHost := i < 0 && c.settings[URLKey] != ""
	h := http.Header{}
	switch token := c.get(tokenKey); {
	case a.userInfo == "" && otherHost:
		hasUserInfo := func(b address) bool { return b.userInfo != "" }
		if userInfo != "" || token != "" || slices.ContainsFunc(configured, hasUserInfo) {
			c.env.Advise("the credentials for %s are not sent to %s", URLKey, a.URL)
			for _, key := range []string{userInfoKey, basicSourceKey, tokenKey, bearerSourceKey, clusterKey, poolKey} {
				c.markUsed(key, c.get(key))
			}
		}
	case userInfo != "":
		h.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(userInfo)))
		c.markUsed(userInfoKey, userInfo)
		c.markSourceUsed(basicSourceKey, "URL", "USER_INFO")
	case token != "":
		h.Set("Authorization", "Bearer "+token)
		c.markUsed(tokenKey, token)
		c.markSourceUsed(bearerSourceKey, "STATIC_TOKEN")
		for key, name := range map[string]string{clusterKey: "target-sr-cluster", poolKey: "Confluent-Identity-Pool-Id"} {
			if value := c.get(key); value != "" {
				h.Set(name, value)
				c.markUsed(key, value)
			}
		}
	case strings.EqualFold(c.get(basicSourceKey), "SASL_INHERIT"), c.get(bearerSourceKey) != "":
		return nil, errors.New("this source of credentials for the schema registry is not supported; set " +
			userInfoKey + " or " + tokenKey)
	}
	return h, nil
}

func (c credentials) markSourceUsed(key string, sources ...string) {
	if value := c.get(key); slices.Contains(sources, strings.ToUpper(value)) {
		c.markUsed(key, value)
	}
}

func (c credentials) adviseUnused() {
	for _, key := range registryKeys(c.settings) {
		reason := "it is not supported"
		switch name := strings.TrimPrefix(key, prefix); {
		case c.handled[key] || supportedTLS().MatchString(name):
			continue
		case name == userInfoKey || name == tokenKey:
			reason = "other credentials for the schema registry take precedence"
		case name == clusterKey || name == poolKey:
			reason = "it is sent only with " + tokenKey
		case name == basicSourceKey || name == bearerSourceKey:
			reason = "no credentials come from this source"
		case strings.HasPrefix(name, "proxy."):
			reason = "the proxy is taken from HTTPS_PROXY or HTTP_PROXY"
		}
		c.env.Advise("warning: %s has no effect, because %s", key, reason)
	}
}

// WithoutUnboundCredentials removes the password and the token from the settings of the default config file if that
// names no registry. They would otherwise go to any URL on the command line.
func WithoutUnboundCredentials(env *cli.Env, settings cli.Properties) cli.Properties {
	c := credentials{settings: settings}
	if settings[URLKey] != "" || c.get(userInfoKey)+c.get(tokenKey) == "" {
		return settings
	}
	env.Advise("the registry's credentials in %s are not used, because that file has no %s; to use them anyway, pass "+
		"the file as --command-config", cli.ConfigVariable, URLKey)
	settings = maps.Clone(settings)
	maps.DeleteFunc(settings, func(key, _ string) bool { return strings.Contains(key, ".auth.") })
	return settings
}

// AdviseMissingURL warns about the registry settings in a file that names no registry.
func AdviseMissingURL(env *cli.Env, settings cli.Properties) {
	if keys := registryKeys(settings); len(keys) > 0 {
		env.Advise("warning: these settings have no effect without %s: %s", URLKey, strings.Join(keys, ", "))
	}
}

var (
	registryKey  = cli.LazyRegexp(`^(schema\.registry|basic\.auth|bearer\.auth|request\.header|proxy)\.[\w.-]+$`)
	supportedTLS = cli.LazyRegexp(`^ssl\.((ca|certificate|key)\.(location|pem)|key\.password|` +
		`(key|trust)store\.(location|password|type)|keystore\.(key|certificate\.chain)|truststore\.certificates|` +
		`protocol|enabled\.protocols|cipher\.suites|endpoint\.identification\.algorithm)$`)
)

// registryKeys returns the sorted keys that configure a registry's client, except for its URL.
func registryKeys(settings cli.Properties) (keys []string) {
	for key, value := range settings {
		if key != URLKey && strings.TrimSpace(value) != "" && registryKey().MatchString(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

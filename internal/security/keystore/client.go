package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Client holds the TLS configuration for the outgoing connections of a tool or node. It is immutable. It does not
// keep the settings, or each open connection would retain its own version of all configs of the node.
type Client struct {
	config     *tls.Config
	loaded     Loaded
	clock      func() time.Time
	warnings   []string
	checksHost bool
}

// NewClient loads the stores of a Kafka client. Unlike a listener, a client ignores settings that are merely
// superfluous, such as the password of a PEM file.
func NewClient(settings Settings, read ReadFile, clock func() time.Time) (*Client, error) {
	const factoryKey = "ssl.engine.factory.class"
	if class := settings.text(factoryKey); class != "" && class != DefaultEngineFactory {
		return nil, fmt.Errorf("%s=%s is not supported, because Java classes cannot run here", factoryKey, class)
	}
	if err := settings.checkStoresAreNamed(); err != nil {
		return nil, err
	}
	m := newTLSMaterial(settings, read, clock)
	// Java's clients accept a keystore without a key, and many client configs also list their truststore as the keystore.
	if err := m.loadKeyStore(); err != nil && (!errors.Is(err, errNoKey) || settings.isPEM(keyStoreType)) {
		return nil, err
	}
	if err := m.loadTrustStore(); err != nil {
		return nil, err
	}
	if err := m.chooseProtocols(); err != nil {
		return nil, err
	}
	_, set := settings(hostCheck)
	checksHost := !set || settings.has(hostCheck) // only an empty value turns the check off
	return m.newClient(checksHost), nil
}

// checkStoresAreNamed rejects the remains of a store, as after a mistyped key. The client would otherwise trust the
// system's CAs, or connect without its certificate.
func (s Settings) checkStoresAreNamed() error {
	hasKeyStore := s.has(keyStoreLocation) || s.has(chainText)
	switch {
	case !hasKeyStore && s.has(keyText):
		return invalid("SSL private key is specified, but certificate chain is not specified. Set " + chainText + ".")
	case !hasKeyStore && s.has(keyStorePassword):
		return invalid("SSL key store is not specified, but key store password is specified. Set " + keyStoreLocation +
			", or remove " + keyStorePassword + ".")
	case !s.has(trustStoreLocation) && !s.has(trustText) && s.has(trustStorePassword):
		return invalid("SSL trust store is not specified, but trust store password is specified. Set " +
			trustStoreLocation + ", or remove " + trustStorePassword + ".")
	}
	return nil
}

func (m *tlsMaterial) newClient(checksHost bool) *Client {
	return &Client{config: m.config, loaded: m.Loaded(), clock: m.clock, warnings: m.warnings, checksHost: checksHost}
}

// Loaded returns the certificates of the keystore and the truststore.
func (c *Client) Loaded() Loaded { return c.loaded }

// Warnings describes the settings and certificates that are partly or completely ignored.
func (c *Client) Warnings() []string { return c.warnings }

// DefaultEngineFactory is the only supported value of ssl.engine.factory.class.
const DefaultEngineFactory = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"

// ForHost returns the TLS config for a connection to one server.
func (c *Client) ForHost(host string) *tls.Config {
	config := c.config.Clone()
	config.ServerName = host
	config.InsecureSkipVerify = true // turns off the rules of crypto/x509; Java's rules are applied below
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain, use := state.PeerCertificates, asServer
		if strings.HasPrefix(tls.CipherSuiteName(state.CipherSuite), "TLS_RSA_") { // RSA key exchange
			use.usage = x509.KeyUsageKeyEncipherment
		}
		err := c.loaded.trust.verify(chain, use, c.clock())
		if err != nil {
			err = errors.New(describeRejection("server", chain[0], err))
		} else if c.checksHost {
			err = checkHost(chain[0], host)
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		return nil
	}
	return config
}

// AsClient returns the TLS config of a client that has the listener's stores and does not verify host names.
func (s *Server) AsClient() *tls.Config { return s.newClient(false).ForHost("") }

package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// ClientConfig returns the TLS config for the settings of a Kafka client. Unlike a listener, a client ignores settings
// that are merely superfluous, such as the password of a PEM file.
func ClientConfig(settings Settings, read ReadFile) (*tls.Config, error) {
	const factoryKey = "ssl.engine.factory.class"
	if class := settings.text(factoryKey); class != "" && class != DefaultEngineFactory {
		return nil, fmt.Errorf("%s=%s is not supported, because Java classes cannot run here", factoryKey, class)
	}
	m := newMaterial(settings, read)
	// Java's clients accept a key store without a key, and many files name their trust store twice.
	if err := m.loadKeyStore(); err != nil && (!errors.Is(err, errNoKey) || settings.isPEM(keyStoreType)) {
		return nil, err
	}
	if err := m.loadTrustStore(); err != nil {
		return nil, err
	}
	if err := m.chooseProtocols(); err != nil {
		return nil, err
	}
	m.config.RootCAs = m.trust
	if _, set := settings(hostCheck); set && !settings.has(hostCheck) {
		verifyServer(m.config, func(*x509.Certificate) error { return nil })
	}
	return m.config, nil
}

// DefaultEngineFactory is the only supported value of ssl.engine.factory.class.
const DefaultEngineFactory = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"

// ForHost adapts a result of [ClientConfig] to one server. It checks the host as Java does, which accepts the common
// name of a certificate that has no DNS names.
func ForHost(config *tls.Config, host string) *tls.Config {
	config = config.Clone()
	config.ServerName = host
	if config.VerifyConnection != nil { // the settings turn the check of the host off
		return config
	}
	verifyServer(config, func(leaf *x509.Certificate) error {
		named := *leaf
		if len(named.DNSNames) == 0 {
			named.DNSNames = []string{leaf.Subject.CommonName}
		}
		return named.VerifyHostname(host)
	})
	return config
}

// verifyServer replaces the check of the host. crypto/tls can only turn off all checks, so the chain is verified here.
func verifyServer(config *tls.Config, checkHost func(leaf *x509.Certificate) error) {
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain := state.PeerCertificates
		options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
		for _, c := range chain[1:] {
			options.Intermediates.AddCert(c)
		}
		_, err := chain[0].Verify(options)
		if err == nil {
			err = checkHost(chain[0])
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		return nil
	}
}

package cli

import (
	"crypto/tls"
	"crypto/x509"
	"os"
)

func tlsConfig(settings Properties) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if settings.Get("ssl.endpoint.identification.algorithm", "https") == "" {
		config.InsecureSkipVerify = true // the setting asks for a certificate check without the name
		config.VerifyConnection = nil
	}
	trust, err := pem(settings, "ssl.truststore.certificates", "ssl.truststore.location")
	if err != nil {
		return nil, err
	}
	if trust != nil {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(trust) {
			return nil, Fail(classKafka, "No certificate in the trust store; only PEM stores are supported")
		}
	}
	if config.InsecureSkipVerify {
		config.VerifyConnection = chainOnly(config.RootCAs)
	}
	return config, addClientCertificate(config, settings)
}

// chainOnly checks the certificate chain, but not the name of the host.
func chainOnly(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}

func addClientCertificate(config *tls.Config, settings Properties) error {
	store, err := pem(settings, "", "ssl.keystore.location")
	if err != nil {
		return err
	}
	chain, key := []byte(settings["ssl.keystore.certificate.chain"]), []byte(settings["ssl.keystore.key"])
	if store != nil {
		chain, key = store, store
	}
	if len(chain) == 0 {
		return nil
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return Fail(classKafka, "Failed to read the key store; only PEM stores are supported: %s", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return nil
}

// pem returns the setting named by inline, or else the content of the file in the setting named by file.
func pem(settings Properties, inline, file string) ([]byte, error) {
	if text := settings[inline]; text != "" {
		return []byte(text), nil
	}
	if settings[file] == "" {
		return nil, nil
	}
	data, err := os.ReadFile(settings[file])
	if err != nil {
		return nil, Fail(classKafka, "Failed to load store %s: %s", settings[file], err)
	}
	return data, nil
}

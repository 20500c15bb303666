package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
)

// Chain holds DER certificates, beginning with the leaf. It lets a node predict a handshake with another one.
type Chain [][]byte

// ChainsOf returns one chain for each key of a config.
func ChainsOf(config *tls.Config) (chains []Chain) {
	for _, c := range config.Certificates {
		chains = append(chains, c.Certificate)
	}
	return chains
}

// VerifyAny returns an error if there are chains, and a config from this package would reject them all.
func VerifyAny(config *tls.Config, chains []Chain) (err error) {
	for _, encoded := range chains {
		chain, parseErr := x509.ParseCertificates(slices.Concat(encoded...))
		if parseErr != nil || len(chain) == 0 {
			err = errors.New("the certificate chain is malformed")
		} else if err = config.VerifyConnection(tls.ConnectionState{PeerCertificates: chain}); err == nil {
			break
		}
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return rejected.Err
	}
	return err
}

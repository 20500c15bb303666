package container

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// With Bitnami's variables, a PEM key and its certificate are read only at startup.

// secretsDir is where the Apache and Confluent images expect keystores, truststores and their password files.
const secretsDir = "/etc/kafka/secrets"

// bitnamiCertificateDirs are where Bitnami's image expects keystores and truststores with fixed names.
var bitnamiCertificateDirs = []string{"/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config/certs"}

// fillTLS turns the images' own variables for certificates into ssl.* settings, if a listener uses TLS.
func (s *startConfig) fillTLS(in input) error {
	listeners := s.listenersWith("ssl")
	if len(listeners) == 0 {
		return nil
	}
	for _, prefix := range []string{"ssl.keystore.", "ssl.truststore.", "ssl.key."} {
		if name := s.take(prefix + "filename"); name != "" {
			s.properties[prefix+"location"] = path.Join(secretsDir, name)
		}
		if name := s.take(prefix + "credentials"); name != "" {
			password, err := in.read(path.Join(secretsDir, name))
			if err != nil {
				return fmt.Errorf("%s must specify a readable file in %s that holds the password: %w",
					// Omit the name, because it may be a password.
					s.sourceName(prefix+"credentials"), secretsDir, cmp.Or(errors.Unwrap(err), err))
			}
			if err := s.setAsProperty(prefix+"password", strings.TrimSpace(password),
				s.sourceName(prefix+"credentials")); err != nil {
				return err
			}
		}
	}
	if !s.bitnami && s.properties["tls.client.auth"] == "" {
		return nil
	}
	s.setDefault("ssl.client.auth", cmp.Or(s.take("tls.client.auth"), "required"))
	for _, name := range listeners {
		if mode := s.take("tls." + apacheSpelling.Replace(name) + ".client.auth"); mode != "" {
			s.setDefault("listener.name."+name+".ssl.client.auth", mode)
		}
	}
	return s.fillBitnamiStores(in)
}

func (s *startConfig) fillBitnamiStores(in input) error {
	kind, password := strings.ToUpper(cmp.Or(s.take("tls.type"), "JKS")), s.take("certificate.password")
	setPassword := func(key string) {
		if password != "" && (kind != "PEM" || key == "ssl.key.password") {
			s.setDefault(key, password)
		}
	}
	trust := cmp.Or(s.take("tls.truststore.file"), in.bitnamiFile("kafka.truststore."+strings.ToLower(kind)))
	if trust != "" && s.properties["ssl.truststore.certificates"] == "" {
		s.setDefault("ssl.truststore.type", kind)
		s.setDefault("ssl.truststore.location", trust)
		setPassword("ssl.truststore.password")
	}
	store := in.bitnamiFile("kafka.keystore." + strings.ToLower(kind))
	if store == "" {
		return nil
	}
	s.setDefault("ssl.keystore.type", kind)
	setPassword("ssl.keystore.password")
	setPassword("ssl.key.password")
	if kind != "PEM" || s.properties["ssl.keystore.location"] != "" {
		s.setDefault("ssl.keystore.location", store)
		return nil
	}
	chain, errChain := in.read(store)
	key, errKey := in.read(path.Join(path.Dir(store), "kafka.keystore.key"))
	s.setDefault("ssl.keystore.certificate.chain", chain)
	s.setDefault("ssl.keystore.key", key)
	return cmp.Or(errChain, errKey)
}

// bitnamiFile returns the path of a keystore or truststore, or "" if it is in none of Bitnami's directories.
func (in input) bitnamiFile(name string) string {
	i := slices.IndexFunc(bitnamiCertificateDirs, func(dir string) bool { return in.exists(path.Join(dir, name)) })
	if i < 0 {
		return ""
	}
	return path.Join(bitnamiCertificateDirs[i], name)
}

package keystore

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// Cipher suites with DHE, AES_256_CBC_SHA256 or CBC_SHA384 are not supported. Those with RSA key exchange or another
// CBC_SHA256 cipher work only if ssl.cipher.suites lists them.

// chooseProtocols sets the versions and cipher suites. A version is offered only if a listed suite belongs to it.
func (m *tlsMaterial) chooseProtocols() error {
	versions, err := m.versions()
	if err != nil {
		return err
	}
	if names := m.settings.list(cipherSuites); len(names) > 0 {
		suites := m.suites(names)
		versions = slices.DeleteFunc(versions, func(v uint16) bool { return len(suites[v]) == 0 })
		if len(versions) == 0 {
			return fmt.Errorf("%s=%s lists no supported suite for the versions in %s: remove the setting, or add "+
				"TLS_AES_256_GCM_SHA384 and TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", cipherSuites, strings.Join(names, ","),
				enabledProtocols)
		}
		m.config.CipherSuites = suites[tls.VersionTLS12]
		if slices.Contains(versions, tls.VersionTLS13) && len(suites[tls.VersionTLS13]) < suitesOfTLS13 {
			m.warn("%s cannot restrict TLS 1.3: AES-128-GCM, AES-256-GCM and ChaCha20-Poly1305 all stay on", cipherSuites)
		}
	}
	m.config.MinVersion, m.config.MaxVersion = slices.Min(versions), slices.Max(versions)
	return nil
}

const suitesOfTLS13 = 3

func (m *tlsMaterial) versions() ([]uint16, error) {
	names := m.settings.list(enabledProtocols)
	if len(names) == 0 {
		return []uint16{tls.VersionTLS12, tls.VersionTLS13}, nil
	}
	var versions []uint16
	for _, name := range names {
		switch name {
		case "TLSv1.2":
			versions = append(versions, tls.VersionTLS12)
		case "TLSv1.3":
			versions = append(versions, tls.VersionTLS13)
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello": // still common in configs; Java disables them too
			m.warn("%s lists %s, which is not supported and stays off", enabledProtocols, name)
		default:
			return nil, fmt.Errorf("%s lists the unknown protocol %q: use TLSv1.2 or TLSv1.3", enabledProtocols, name)
		}
	}
	if versions == nil {
		return nil, fmt.Errorf("%s=%s is not supported: add TLSv1.2 or TLSv1.3", enabledProtocols, strings.Join(names, ","))
	}
	return versions, nil
}

// suites returns the named suites by version. RC4 and 3DES stay off, as in Java.
func (m *tlsMaterial) suites(names []string) map[uint16][]uint16 {
	byVersion, unknown := map[uint16][]uint16{}, slices.Clone(names)
	for _, suite := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		if !slices.Contains(names, suite.Name) || strings.Contains(suite.Name, "RC4") ||
			strings.Contains(suite.Name, "3DES") {
			continue
		}
		version := slices.Max(suite.SupportedVersions)
		byVersion[version] = append(byVersion[version], suite.ID)
		unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == suite.Name })
	}
	if len(unknown) > 0 {
		m.warn("%s lists suites that are not supported and stay off: %s", cipherSuites, strings.Join(unknown, ", "))
	}
	return byVersion
}

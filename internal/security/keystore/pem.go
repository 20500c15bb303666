package keystore

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

const (
	pemBegin = "-BEGIN"
	pemEnd   = "-END"
	pemAlias = "kafka" // the name that Kafka gives a PEM key in its messages
)

var errNoEnd = errors.New("a PEM block is incomplete: it has no END line")

// isPEM reports whether data is PEM text. A zero byte rules that out, because an alias in a binary store could contain
// the PEM marker.
func isPEM(data []byte) bool {
	return bytes.Contains(data, []byte(pemBegin)) && bytes.IndexByte(data, 0) < 0
}

// parsePEM reads keys and certificates in any order, and skips the text between them. encoding/pem is too strict for
// this: a value in a properties file has lost its line ends.
func parsePEM(text string, work *iterationBudget) (*store, error) {
	s := &store{}
	_, blocks, _ := strings.Cut(text, pemBegin)
	for piece := range strings.SplitSeq(blocks, pemBegin) {
		block, err := parseBlock(piece)
		if err != nil {
			return nil, err
		}
		switch {
		case strings.HasSuffix(block.Type, "CERTIFICATE"):
			_, trailer := cutElement(block.Bytes, 0) // openssl appends its own data to a TRUSTED CERTIFICATE
			s.trusted = append(s.trusted, block.Bytes[:len(block.Bytes)-len(trailer)])
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			s.keys = append(s.keys, storedKey{alias: pemAlias, open: pemKey(block, work)})
		}
	}
	for i := range s.keys {
		s.keys[i].certificates = s.trusted
	}
	return s, nil
}

// parseBlock reads the text that follows a BEGIN.
func parseBlock(text string) (*pem.Block, error) {
	text, _, complete := strings.Cut(text, pemEnd)
	if !complete {
		return nil, errNoEnd
	}
	label, body, _ := strings.Cut(text, "-")
	block := &pem.Block{Type: strings.Join(strings.Fields(label), " "), Headers: map[string]string{}}
	// A value from an environment variable or flag may still contain properties file escapes.
	body = strings.ReplaceAll(strings.ReplaceAll(body, `\n`, " "), `\`, " ")
	words := strings.Fields(strings.Trim(body, "-"))
	for len(words) >= 2 && strings.HasSuffix(words[0], ":") {
		block.Headers[strings.TrimSuffix(words[0], ":")] = words[1]
		words = words[2:]
	}
	var err error
	if block.Bytes, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.Join(words, ""), "=")); err != nil {
		return nil, fmt.Errorf("a PEM block is corrupt: %w", err)
	}
	return block, nil
}

// pemKey returns the function that opens a key. The key is encrypted as in PKCS #8, or not at all, or in openssl's
// older format with a DEK-Info header.
func pemKey(block *pem.Block, work *iterationBudget) func(password string) ([]byte, error) {
	if block.Type == "ENCRYPTED PRIVATE KEY" {
		return encryptedKey(parseElement(block.Bytes), work)
	}
	if block.Headers["DEK-Info"] == "" {
		return plainKey(block.Bytes)
	}
	return func(password string) ([]byte, error) {
		der, err := x509.DecryptPEMBlock(block, []byte(password)) //nolint:staticcheck // openssl 1.1 writes such keys
		if e, rest := cutElement(der, 0); err != nil || e.tag != tagSequence || len(rest) > 0 {
			return nil, errPassword
		}
		return der, nil
	}
}

// ParsePrivateKey returns the first private key of a PEM text. The password is used only if the key is encrypted.
func ParsePrivateKey(text []byte, password string) (crypto.Signer, error) {
	s, err := parseStore(text, nil, maxIterations)
	if err != nil {
		return nil, err
	}
	if len(s.keys) == 0 {
		return nil, errNoKey
	}
	return s.keys[0].signer(password)
}

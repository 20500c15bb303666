package keystore

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

// change alters a certificate before it is signed.
type change = func(*certs.Request)

func all(changes ...change) change {
	return func(r *certs.Request) {
		for _, c := range changes {
			c(r)
		}
	}
}

var plain = all()

func tlv(tag byte, content ...[]byte) []byte {
	encoded := must.Value(asn1.Marshal(slices.Concat(content...)))
	encoded[0] = tag
	return encoded
}

func seq(content ...[]byte) []byte { return tlv(tagSequence, content...) }

func oid(id string) []byte {
	return tlv(tagOID, must.Value(must.Value(x509.ParseOID(id)).MarshalBinary()))
}

// dn encodes a name such as O=Harbour/OU=a+CN=b. A value is a UTF8String unless it begins with a tag, as in 19:Ann.
func dn(text string) []byte {
	ids := map[string]string{"E": oidEmail, "SERIAL": "2.5.4.5"}
	for id, name := range attributeNames {
		ids[name] = id
	}
	var parts [][]byte
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '/' }) {
		var values [][]byte
		for pair := range strings.SplitSeq(part, "+") {
			name, value, _ := strings.Cut(pair, "=")
			tag := asn1.TagUTF8String
			if number, rest, found := strings.Cut(value, ":"); found {
				tag, value = must.Value(strconv.Atoi(number)), rest
			}
			values = append(values, seq(oid(ids[name]), tlv(byte(tag), []byte(value))))
		}
		parts = append(parts, tlv(0x31, values...))
	}
	return seq(parts...)
}

func subject(text string) change { return func(r *certs.Request) { r.RawSubject = dn(text) } }

// general encodes a GeneralName such as dns:example.org.
func general(text string) []byte {
	switch kind, value, _ := strings.Cut(text, ":"); kind {
	case "dir":
		return tlv(0xa4, dn(value))
	case "ip":
		if _, network, err := net.ParseCIDR(value); err == nil {
			return tlv(0x87, network.IP, network.Mask)
		}
		return tlv(0x87, netip.MustParseAddr(value).AsSlice())
	case "id":
		return tlv(0x88, oid(value)[2:])
	case "upn":
		return tlv(0xa0, oid("1.3.6.1.4.1.311.20.2.3"), tlv(0xa0, tlv(asn1.TagUTF8String, []byte(value))))
	default:
		return tlv(map[string]byte{"mail": 0x81, "dns": 0x82, "uri": 0x86}[kind], []byte(value))
	}
}

func extension(id string, critical bool, value []byte) change {
	var parsed asn1.ObjectIdentifier
	must.Value(asn1.Unmarshal(oid(id), &parsed))
	return func(r *certs.Request) {
		r.ExtraExtensions = append(r.ExtraExtensions, pkix.Extension{Id: parsed, Critical: critical, Value: value})
	}
}

// critical marks the extensions so far.
func critical(r *certs.Request) {
	for i := range r.ExtraExtensions {
		r.ExtraExtensions[i].Critical = true
	}
}

// named sets the alternative names.
func named(names ...string) change {
	var encoded [][]byte
	for _, name := range names {
		encoded = append(encoded, general(name))
	}
	return extension(extAlternativeNames, false, seq(encoded...))
}

// limited sets name constraints. A subtree that begins with ! is excluded.
func limited(subtrees ...string) change {
	var lists [2][]byte
	for _, text := range subtrees {
		if base, excluded := strings.CutPrefix(text, "!"); excluded {
			lists[1] = append(lists[1], seq(general(base))...)
		} else {
			lists[0] = append(lists[0], seq(general(base))...)
		}
	}
	for i, list := range lists {
		if list != nil {
			lists[i] = tlv(0xa0+byte(i), list)
		}
	}
	return extension(extNameConstraints, false, seq(lists[:]...))
}

func asserts(policies ...string) change {
	var encoded [][]byte
	for _, id := range policies {
		encoded = append(encoded, seq(oid(id)))
	}
	return extension(extPolicies, false, seq(encoded...))
}

func mapsPolicy(from, to string) change {
	return extension(extPolicyMappings, true, seq(seq(oid(from), oid(to))))
}

func requiresPolicy(after byte) change {
	return extension(extPolicyConstraints, true, seq(tlv(0x80, []byte{after})))
}

func usage(bits x509.KeyUsage) change { return func(r *certs.Request) { r.KeyUsage = bits } }

func usedFor(purposes ...x509.ExtKeyUsage) change {
	return func(r *certs.Request) { r.ExtKeyUsage = purposes }
}

func pathLength(n int) change {
	return func(r *certs.Request) { r.MaxPathLen, r.MaxPathLenZero = n, n == 0 }
}

func keyed(key crypto.Signer) change { return func(r *certs.Request) { r.Key = key } }

func signedWith(algorithm x509.SignatureAlgorithm) change {
	return func(r *certs.Request) { r.SignatureAlgorithm = algorithm }
}

// The positions of fields in the signed part of a certificate.
const (
	fieldAlgorithm  = 2
	fieldIssuer     = 3
	fieldSubject    = 5
	fieldKey        = 6
	fieldExtensions = 7
)

// resign makes the certificates that crypto/x509 does not write. It replaces fields, or removes those that are nil.
func resign(c, issuer *certs.Certificate, how crypto.SignerOpts, replaced map[int][]byte) {
	var fields [][]byte
	for field := range parseElement(c.RawTBSCertificate).children {
		fields = append(fields, tlv(field.tag, field.content))
	}
	for i, field := range replaced {
		fields[i] = field
	}
	signed := seq(fields...)
	signature := must.Value(crypto.SignMessage(issuer.Key, rand.Reader, signed, how))
	der := seq(signed, fields[fieldAlgorithm], tlv(asn1.TagBitString, []byte{0}, signature))
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		parsed = &x509.Certificate{Raw: der}
	}
	c.Certificate = parsed
}

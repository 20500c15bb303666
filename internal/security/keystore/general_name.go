package keystore

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// nameKind is the tag of a GeneralName alternative (RFC 5280).
type nameKind byte

const (
	kindEmail        nameKind = 1
	kindDNS          nameKind = 2
	kindDirectory    nameKind = 4
	kindURI          nameKind = 6
	kindIP           nameKind = 7
	kindRegisteredID nameKind = 8
)

const (
	oidCommonName = "2.5.4.3"
	oidEmail      = "1.2.840.113549.1.9.1"
)

// generalName is a name of a certificate, or the base of a subtree, in the form in which it is compared.
type generalName struct {
	kind  nameKind
	value string
	// loose is a directory name normalized to ignore ASN.1 string types. The principal derived from a certificate does not
	// reflect those types, so changing one must not bypass an excluded subtree, as it does in Java.
	loose string
	der   []byte // set only for a directory name
}

func parseGeneralName(e asn1Element) generalName {
	const numberBits = 0x1f
	switch kind := nameKind(e.tag & numberBits); kind {
	case kindDirectory:
		return directoryName(e.content)
	case kindEmail, kindDNS, kindURI:
		return generalName{kind: kind, value: strings.ToLower(string(e.content))}
	default:
		return generalName{kind: kind, value: string(e.content)}
	}
}

func directoryName(der []byte) generalName {
	return generalName{kind: kindDirectory, value: nameKey(der), loose: comparableName(der, attribute.text), der: der}
}

func (n generalName) String() string {
	switch n.kind {
	case kindDirectory:
		text, _ := distinguishedName(n.der) // a malformed name stays empty
		return fmt.Sprintf("the name %.100q", text)
	case kindEmail:
		return fmt.Sprintf("the e-mail address %.100q", n.value)
	case kindDNS:
		return fmt.Sprintf("the DNS name %.100q", n.value)
	case kindURI:
		return fmt.Sprintf("the URI %.100q", n.value)
	case kindIP:
		return fmt.Sprintf("the IP address %s", net.IP(n.value))
	default:
		return fmt.Sprintf("an alternative name of type %d", n.kind)
	}
}

// constrainedNames returns the names of c to which Java applies name constraints: the subject and the alternative
// names. Without alternative names, an e-mail address in the subject counts too. So does the common name, if it looks
// like an IP address or a host and c has no alternative name of that kind.
func constrainedNames(c *x509.Certificate) (names []generalName) {
	if subject := directoryName(c.RawSubject); subject.value != "" {
		names = append(names, subject)
	}
	for e := range extensionOf(c, extAlternativeNames).children {
		names = append(names, parseGeneralName(e))
	}
	for _, a := range c.Subject.Names {
		text, _ := a.Value.(string)
		if a.Type.String() == oidEmail && text != "" && !hasExtension(c, extAlternativeNames) {
			names = append(names, generalName{kind: kindEmail, value: strings.ToLower(text)})
		}
	}
	name := commonName(c)
	address, addressErr := netip.ParseAddr(name)
	_, numberErr := strconv.ParseUint(name, 10, 32) // Java treats a bare number as an IP address, then fails to parse it
	switch {
	case addressErr == nil && len(c.IPAddresses) == 0:
		names = append(names, generalName{kind: kindIP, value: string(address.AsSlice())})
	case addressErr != nil && numberErr != nil && len(c.DNSNames) == 0 && hostPattern.MatchString(name):
		names = append(names, generalName{kind: kindDNS, value: strings.ToLower(name)})
	}
	return names
}

// hostPattern matches the common names that count as DNS names.
var hostPattern = regexp.MustCompile(`^[a-zA-Z0-9*][-a-zA-Z0-9*]*(\.[a-zA-Z0-9*][-a-zA-Z0-9*]*)*$`)

// commonName returns the first CN of the subject's last relative distinguished name that has a CN.
func commonName(c *x509.Certificate) string {
	var sets []attributeSET
	_, _ = asn1.Unmarshal(c.RawSubject, &sets) // a malformed subject has none
	for _, set := range slices.Backward(sets) {
		for _, a := range set {
			if a.Type.String() == oidCommonName {
				text, _ := a.text()
				return text
			}
		}
	}
	return ""
}

// nameKey returns a canonical form that is equal for names that Java's X500Principal considers equal. The key of a
// parent name is a prefix of the keys of its descendants.
func nameKey(der []byte) string {
	return comparableName(der, func(a attribute) (string, bool) {
		tag := a.Value.FullBytes[0]
		return string(a.Value.Bytes),
			attributeNames[a.Type.String()] != "" && (tag == asn1.TagUTF8String || tag == asn1.TagPrintableString)
	})
}

// comparableName ignores case, Unicode forms and extra spaces in the values for which asText returns a text.
func comparableName(der []byte, asText func(attribute) (string, bool)) string {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(der, &sets); err != nil {
		return fmt.Sprintf("#%x,", der)
	}
	var key strings.Builder
	for _, set := range sets {
		values := make([]string, len(set))
		for i, a := range set {
			if text, ok := asText(a); ok {
				words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' })
				text = strings.TrimFunc(strings.Join(words, " "), func(r rune) bool { return r <= ' ' })
				values[i] = fmt.Sprintf("%s=%q", a.Type, norm.NFKD.String(cases.Fold().String(text)))
			} else {
				values[i] = fmt.Sprintf("%s=#%x", a.Type, a.Value.FullBytes)
			}
		}
		slices.Sort(values)
		key.WriteString(strings.Join(values, "+") + ",")
	}
	return key.String()
}

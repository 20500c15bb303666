package auth

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// Kafka parses CIDR ranges with Apache Commons Net, which accepts more forms than netip, such as leading zeros. This
// file accepts them too, because a DENY whose range cannot be parsed would match no client.

// IPv6 ranges never match IPv4 clients, and kafka-acls --remove compares hosts as text.

// IsNetwork reports whether the host of an ACL is meant as a CIDR range, whether valid or not (KIP-1276).
func IsNetwork(host string) bool { return strings.Contains(host, "/") }

// CheckNetwork returns an error with Kafka's message if text is not a valid CIDR range for a new ACL.
func CheckNetwork(text string) error {
	if _, err := parseNetwork(text); err != nil {
		return err
	}
	if address, _, _ := strings.Cut(text, "/"); namedZone.MatchString(address) {
		return unparsable(address, "") // Kafka accepts it only on a machine that has such an interface
	}
	return nil
}

var (
	dotted    = regexp.MustCompile(`^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})$`)
	namedZone = regexp.MustCompile(`%.*[^\d\]]`)
	// padding matches the zeros before a group of an IPv6 address, or before a part of the IPv4 address at its end.
	padding = regexp.MustCompile(`(^|[:.])0+([[:xdigit:]])`)
)

func unparsable(text, why string) error {
	return fmt.Errorf("Could not parse [%.1000s]%s", text, why) //nolint:staticcheck // Kafka's text
}

// parseNetwork parses an IPv4 or IPv6 range in CIDR notation. The errors have Kafka's texts.
func parseNetwork(text string) (netip.Prefix, error) {
	if strings.Contains(text, ":") {
		return parseNetwork6(text)
	}
	parts := dotted.FindStringSubmatch(text)
	if parts == nil {
		return netip.Prefix{}, unparsable(text, "")
	}
	var numbers [5]byte
	for i, limit := range []int{255, 255, 255, 255, 32} {
		n, _ := strconv.Atoi(parts[i+1])
		if n > limit {
			return netip.Prefix{}, fmt.Errorf("Value [%d] not in range [0,%d]", n, limit) //nolint:staticcheck // as above
		}
		numbers[i] = byte(n)
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte(numbers[:])), int(numbers[4])), nil
}

func parseNetwork6(text string) (netip.Prefix, error) {
	address, length, _ := strings.Cut(text, "/")
	bits, err := strconv.ParseInt(strings.Map(asciiDigit, length), 10, 32)
	if err != nil {
		return netip.Prefix{}, unparsable(text, " - invalid prefix length")
	}
	if bits < 0 || bits > 128 {
		return netip.Prefix{}, unparsable(text, " - prefix length must be between 0 and 128")
	}
	literal := address
	if strings.HasPrefix(literal, "[") && strings.HasSuffix(literal, "]") {
		literal = literal[1 : len(literal)-1]
	}
	a, err := netip.ParseAddr(padding.ReplaceAllString(literal, "$1$2"))
	switch {
	case err != nil || a.Is4In6() && a.Zone() != "":
		return netip.Prefix{}, unparsable(address, "")
	case a.Is4In6():
		return netip.Prefix{}, unparsable(address, " - not an IPv6 address")
	}
	return netip.PrefixFrom(a, int(bits)), nil
}

// asciiDigit translates the digits of other scripts, which Java reads as numbers too.
func asciiDigit(r rune) rune {
	for _, digits := range unicode.Nd.R16 {
		if r >= rune(digits.Lo) && r <= rune(digits.Hi) {
			return '0' + (r-rune(digits.Lo))%10
		}
	}
	return r
}

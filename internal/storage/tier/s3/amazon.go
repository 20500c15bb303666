package s3

import (
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// amazonDomain returns the domain of the AWS partition that a region belongs to.
func amazonDomain(region string) string {
	for prefix, domain := range map[string]string{"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu",
		"us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "eu-isoe-": "cloud.adc-e.uk", "us-isof-": "csp.hci.ic.gov"} {
		if strings.HasPrefix(region, prefix) {
			return domain
		}
	}
	return "amazonaws.com"
}

// generalHost matches Amazon's global and regional hosts, but not those of acceleration or private links.
var generalHost = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(s3(?:\.dualstack)?)(?:[.-][a-z-]+-\d+)?\.amazonaws\.com(?:\.cn)?$`)
})

// hostFor corrects the host that minio-go has chosen for a request. minio-go replaces Amazon's hosts from a table of
// its own, which loses the endpoint type and maps newer regions to us-east-1.
func (s *store) hostFor(chosen *url.URL, region string) string {
	if !s3utils.IsAmazonEndpoint(*s.endpoint) {
		return chosen.Host
	}
	host := s.endpoint.Host
	if match := generalHost().FindStringSubmatch(s.endpoint.Hostname()); match != nil &&
		!s3utils.IsAmazonFIPSEndpoint(*s.endpoint) {
		host = match[1] + "." + region + "." + amazonDomain(region)
	}
	if subdomain := s.settings.Bucket + "."; chosen.Host != host && strings.HasPrefix(chosen.Host, subdomain) {
		return subdomain + host
	}
	return host
}

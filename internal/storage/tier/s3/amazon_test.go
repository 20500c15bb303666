package s3

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"

	"tidemark/internal/base/network"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
)

// pinnedNetwork connects to one server of the test, whatever address it is given. It resolves no names.
type pinnedNetwork struct {
	network.Network
	url string
}

func (n pinnedNetwork) DialContext(ctx context.Context, protocol, _ string) (net.Conn, error) {
	return network.System.DialContext(ctx, protocol, strings.TrimPrefix(n.url, "http://"))
}

func onlyTo(t *testing.T, handler http.HandlerFunc) network.Network {
	return pinnedNetwork{url: scripted(t, handler).Endpoint}
}

// The server checks the signature, which covers the host.
func TestHostsOfAmazon(t *testing.T) {
	server, hosts := s3test.Fake(t), make(chan string, maxTries)
	server.Intercept(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		hosts <- r.Host
		store.ServeHTTP(w, r)
	})
	for _, c := range []struct{ endpoint, region, want string }{
		{"s3.amazonaws.com", "eu-west-1", "s3.eu-west-1.amazonaws.com"},
		{"s3.amazonaws.com", "eu-future-9", "s3.eu-future-9.amazonaws.com"},
		{"s3.amazonaws.com", "eusc-de-east-1", "s3.eusc-de-east-1.amazonaws.eu"},
		{"s3.amazonaws.com", "cn-north-1", "s3.cn-north-1.amazonaws.com.cn"},
		{"s3-us-west-2.amazonaws.com", "eu-west-1", "s3.eu-west-1.amazonaws.com"},
		{"s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1", "s3.dualstack.eu-west-1.amazonaws.com"},
		{"s3-fips.us-east-2.amazonaws.com", "us-east-2", "s3-fips.us-east-2.amazonaws.com"},
		{"s3-fips-us-gov-west-1.amazonaws.com", "us-gov-west-1", "s3-fips-us-gov-west-1.amazonaws.com"},
		{"s3-accelerate.amazonaws.com", "eu-west-1", "s3-accelerate.amazonaws.com"},
		{"store.test:9000", "eu-west-1", "store.test:9000"},
	} {
		for pathStyle, subdomain := range map[bool]string{true: "", false: s3test.Bucket + "."} {
			settings := server.Settings()
			settings.Network = pinnedNetwork{url: server.URL}
			settings.Endpoint, settings.Region, settings.PathStyle = "http://"+c.endpoint, c.region, &pathStyle
			must.Succeed(t, put(t.Context(), open(t, settings), s3test.Bucket+"/a", text))
			if got := <-hosts; got != subdomain+c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	}
}

package cli

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// respondingServer returns the address of a server that answers the first request of each connection.
func respondingServer(t *testing.T, result func(request []byte) []byte) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				defer conn.Close()
				request := make([]byte, 4096)
				_, _ = io.ReadAtLeast(conn, request, 12)
				_, _ = conn.Write(result(request))
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return listener.Addr().String()
}

// IsUnsupported depends on the error messages of the client library.
func TestUnsupportedRequests(t *testing.T) {
	address := respondingServer(t, versionsResponse)
	for _, known := range []*kversion.Versions{kversion.Stable(), kversion.V0_10_0()} {
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.MaxVersions(known))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		_, err = client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrDescribeACLsRequest())
		if !IsUnsupported(err) {
			t.Errorf("not recognized: %v", err)
		}
	}
}

func TestOldTLSIsNoUnsupportedRequest(t *testing.T) {
	hello := append([]byte{22, 3, 1, 0, 42, 2, 0, 0, 38, 3, 1}, make([]byte, 33)...) // a ServerHello of TLS 1.0
	hello = append(hello, 0, byte(tls.TLS_RSA_WITH_AES_128_CBC_SHA), 0)
	admin, err := NewAdmin(&Env{Stderr: io.Discard, Now: time.Now}, Properties{"security.protocol": "SSL",
		"bootstrap.servers": respondingServer(t, func([]byte) []byte { return hello })})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	_, err = Send[*kmsg.MetadataResponse](t.Context(), admin, "listTopics", kmsg.NewPtrMetadataRequest())
	if got := AsFailure(err).Trace(); !strings.Contains(got, "SSL handshake failed") ||
		!strings.Contains(got, "protocol version") {
		t.Errorf("got %s", got)
	}
}

func versionsResponse(request []byte) []byte {
	r := kmsg.ApiVersionsResponse{Version: int16(request[7]), ApiKeys: []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: kmsg.Produce.Int16(), MaxVersion: 9}, {ApiKey: kmsg.Metadata.Int16(), MaxVersion: 9}}}
	body := r.AppendTo(request[8:12:12])
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

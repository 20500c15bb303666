package broker_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/broker/features"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
)

func TestBrokerDoesNotStartWithoutAController(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		silent, err := brokertest.NetworkOf(t).Listen(t.Context(), "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = silent.Close() })
		props := brokertest.MemberProperties(t, silent.Addr().String())
		for _, cluster := range []string{"", "4L6g3nShT-eMCtK--X86sw", ""} {
			_, err := brokertest.TryStart(t, broker.Options{Properties: props, ClusterID: cluster})
			if want := "controllers at " + silent.Addr().String(); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

func TestMembershipNeedsTheBrokerRole(t *testing.T) {
	props := brokertest.MemberProperties(t, "")
	delete(props, "process.roles")
	props[config.MembershipKey] = config.Standby
	_, err := brokertest.TryStart(t, broker.Options{Properties: props})
	if !strings.Contains(fmt.Sprint(err), "process.roles=broker") {
		t.Errorf("got %v, want advice on process.roles", err)
	}
}

// oldController answers ApiVersions with the requests that a controller of Kafka 3.6 has for a broker, and hangs up on
// any other.
func oldController(t *testing.T) (address string) {
	listener, err := brokertest.NetworkOf(t).Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	versions := kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 1, MaxVersion: 15},
		{ApiKey: 18, MaxVersion: 3}, {ApiKey: 62, MaxVersion: 1}, {ApiKey: 63}}}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			request := make([]byte, 1000)
			if _, err := io.ReadAtLeast(conn, request, 12); err == nil {
				answer := versions.AppendTo(slices.Clone(request[8:12])) // after the correlation id
				_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...))
				_, _ = conn.Read(request)
			}
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestBrokerRejectsAnOldControllerAtOnce(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		props := brokertest.MemberProperties(t, oldController(t))
		for _, cluster := range []string{"", "4L6g3nShT-eMCtK--X86sw"} {
			_, err := brokertest.TryStart(t, broker.Options{Properties: props, ClusterID: cluster})
			if !errors.Is(err, features.ErrTooOld) || !strings.Contains(err.Error(), "before 3.7 to 3.9") {
				t.Errorf("got %v, want the advice to upgrade", err)
			}
			if files, err := os.ReadDir(props["log.dirs"]); err != nil || len(files) > 0 {
				t.Errorf("the directory has %v (%v)", files, err)
			}
		}
	})
}

package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/scripted"
)

// link is a Conn to a scripted node that records its requests.
type link struct {
	*Conn
	t   *testing.T
	now time.Time

	mu   sync.Mutex
	seen []string
}

func newLink(t *testing.T, d Dialer, script scripted.Script) *link {
	l := &link{t: t, now: time.UnixMilli(1796008988536)}
	d.Clock = func() time.Time { return l.now }
	l.Conn = d.NewConn(scripted.Serve(t, scripted.Listen(t), func(req kmsg.Request) kmsg.Response {
		l.mu.Lock()
		l.seen = append(l.seen, kmsg.NameForKey(req.Key()))
		l.mu.Unlock()
		return script(req)
	}), time.Minute)
	t.Cleanup(l.Close)
	return l
}

// expect sends Metadata, and checks the error and the requests that arrive.
func (l *link) expect(wantErr error, want string) {
	l.t.Helper()
	_, err := l.Request(l.t.Context(), kmsg.NewPtrMetadataRequest())
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Join(l.seen, " "); got != want || !errors.Is(err, wantErr) {
		l.t.Fatalf("sent %q with error %v; want %q with %v", got, err, want, wantErr)
	}
	l.seen = nil
}

func TestVersions(t *testing.T) {
	l := newLink(t, Dialer{}, func(req kmsg.Request) kmsg.Response {
		switch req := req.(type) {
		case *kmsg.ApiVersionsRequest:
			return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
				{ApiKey: 1, MaxVersion: 16}, {ApiKey: 2, MaxVersion: 99}, {ApiKey: 3, MinVersion: 90, MaxVersion: 99}}}
		case *kmsg.FetchRequest:
			if p := req.Topics[0].Partitions[0]; p.HighWatermark != math.MaxInt64 || p.ReplicaDirectoryID != kafka.ZeroUUID {
				t.Errorf("version %d has tags of later versions: %+v", req.Version, p)
			}
		}
		return req.ResponseKind()
	})
	l.expect(kerr.UnsupportedVersion, "ApiVersions")
	fetch := &kmsg.FetchRequest{Topics: []kmsg.FetchRequestTopic{
		{Partitions: []kmsg.FetchRequestTopicPartition{{HighWatermark: 5, ReplicaDirectoryID: kafka.UUID{1}}}}}}
	for want, req := range map[int16]kmsg.Request{16: fetch, 11: kmsg.NewPtrListOffsetsRequest()} {
		if _, err := l.Request(t.Context(), req); err != nil || req.GetVersion() != want {
			t.Errorf("%T: version %d, want %d: %v", req, req.GetVersion(), want, err)
		}
	}
	if resp, err := l.RequestPinned(t.Context(), &kmsg.ListOffsetsRequest{Version: 7}); err != nil ||
		resp.GetVersion() != 7 {
		t.Errorf("pinned to version 7: %+v, %v", resp, err)
	}
}

func TestReconnectsButNeverRepeats(t *testing.T) {
	var hangUp atomic.Bool
	l := newLink(t, Dialer{}, func(req kmsg.Request) kmsg.Response {
		if hangUp.Swap(false) {
			return nil
		}
		return scripted.Usual(req)
	})
	l.expect(nil, "ApiVersions Metadata")
	hangUp.Store(true)
	l.expect(ErrDisconnected, "Metadata")
	l.expect(nil, "ApiVersions Metadata")
	l.now = l.now.Add(maxIdle)
	l.expect(nil, "ApiVersions Metadata")
	l.Close()
	l.expect(net.ErrClosed, "")
}

func TestIdleConnectionIsReusedUnlessClosed(t *testing.T) {
	l := newLink(t, Dialer{}, scripted.Usual)
	l.expect(nil, "ApiVersions Metadata")
	l.now = l.now.Add(time.Minute)
	l.expect(nil, "Metadata")

	// The scripted node closes the connection when its input ends.
	if err := l.socket.tcp.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if _, err := l.socket.reader.ReadByte(); err == nil {
		t.Fatal("the node did not close the connection")
	}
	l.now = l.now.Add(time.Minute)
	l.expect(nil, "ApiVersions Metadata")
}

func TestSecurityProtocolHintOnlyOnNewConnections(t *testing.T) {
	var disconnect atomic.Bool
	l := newLink(t, Dialer{}, func(req kmsg.Request) kmsg.Response {
		if _, ok := req.(*kmsg.MetadataRequest); ok && disconnect.Load() {
			return nil
		}
		return scripted.Usual(req)
	})
	l.expect(nil, "ApiVersions Metadata")
	disconnect.Store(true)
	// The second request reconnects, and fails as it would on a listener that requires SASL.
	for _, wantHint := range []bool{false, true} {
		_, err := l.Request(t.Context(), kmsg.NewPtrMetadataRequest())
		if !errors.Is(err, ErrDisconnected) || strings.Contains(err.Error(), "security protocol") != wantHint {
			t.Errorf("got %v; want a disconnect, with the hint: %t", err, wantHint)
		}
	}
}

func TestNobodyListens(t *testing.T) {
	// The port of a connection's client stays taken, and has no listener.
	client, err := net.Dial("tcp", scripted.Listen(t).Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	conn := (&Dialer{Clock: time.Now}).NewConn(client.LocalAddr().String(), time.Minute)
	defer conn.Close()
	_, err = conn.Request(t.Context(), kmsg.NewPtrMetadataRequest())
	if !errors.Is(err, ErrRefused) || !errors.Is(err, ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestVoterRequest(t *testing.T) {
	java := newLink(t, Dialer{}, scripted.Usual)
	_, err := java.Request(t.Context(), &protocol.VoterRequest{})
	if !errors.Is(err, kerr.UnsupportedVersion) || !strings.Contains(err.Error(), "TidemarkVoter") {
		t.Errorf("to a node without it: %v", err)
	}
	own := newLink(t, Dialer{}, func(req kmsg.Request) kmsg.Response {
		if req, ok := req.(*protocol.VoterRequest); ok {
			return &protocol.VoterResponse{VoterStatus: protocol.VoterStatus{Leader: req.From}}
		}
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: protocol.KeyVoter}}}
	})
	resp, err := own.Request(t.Context(), &protocol.VoterRequest{From: 7})
	if err != nil || resp.(*protocol.VoterResponse).Leader != 7 {
		t.Errorf("%+v, %v", resp, err)
	}
}

func TestFrozenNode(t *testing.T) {
	t.Run("while connecting", func(t *testing.T) { testFrozenNode(t, kmsg.ApiVersions) })
	t.Run("during a request", func(t *testing.T) { testFrozenNode(t, kmsg.Metadata) })
}

func testFrozenNode(t *testing.T, freezesAt kmsg.Key) {
	for _, want := range []error{context.Canceled, net.ErrClosed, context.DeadlineExceeded} {
		ctx, cancel := context.WithCancel(t.Context())
		listener := scripted.Listen(t)
		conn := (&Dialer{Clock: time.Now}).NewConn(listener.Addr().String(), time.Minute)
		interrupt := map[error]func(){context.Canceled: cancel, net.ErrClosed: conn.Close}[want]
		if interrupt == nil {
			conn.timeout, interrupt = 10*time.Millisecond, func() {}
		}
		scripted.Serve(t, listener, func(req kmsg.Request) kmsg.Response {
			if req.Key() != freezesAt.Int16() {
				return scripted.Usual(req)
			}
			interrupt()
			<-t.Context().Done()
			return nil
		})
		_, err := conn.Request(ctx, kmsg.NewPtrMetadataRequest())
		if !errors.Is(err, want) || errors.Is(err, ErrDisconnected) || errors.Is(err, ErrRefused) {
			t.Errorf("got %v, want %v", err, want)
		}
		cancel()
	}
}

func TestTimeoutAndCancellationAllocateLittle(t *testing.T) {
	l := newLink(t, Dialer{}, scripted.Usual)
	l.expect(nil, "ApiVersions Metadata")
	noIO := func(s *socket, ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
		return nil, s.limit(ctx, func() error { return nil })
	}
	req := kmsg.NewPtrMetadataRequest()
	if n := testing.AllocsPerRun(100, func() {
		if _, err := l.send(t.Context(), req, noIO); err != nil {
			t.Fatal(err)
		}
	}); n > 3 {
		t.Errorf("%.0f allocations per request", n)
	}
}

func TestLoginIsRenewedBeforeTheSessionEnds(t *testing.T) {
	var rejections atomic.Int32
	script := func(req kmsg.Request) kmsg.Response {
		switch req, ok := req.(*kmsg.SASLAuthenticateRequest); {
		case !ok:
		case rejections.Add(-1) >= 0 || string(req.SASLAuthBytes) != "\x00broker\x00secret":
			return &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code}
		default:
			return &kmsg.SASLAuthenticateResponse{SessionLifetimeMillis: 10_000}
		}
		return scripted.Usual(req)
	}
	const login = "SASLHandshake SASLAuthenticate"
	mechanism := &renewer{Mechanism: plain.Auth{User: "broker", Pass: "secret"}.AsMechanism()}
	l := newLink(t, Dialer{SASL: mechanism}, script)
	rejections.Store(1)
	l.expect(kerr.SaslAuthenticationFailed, "ApiVersions "+login)
	l.expect(nil, "ApiVersions "+login+" Metadata")
	l.now = l.now.Add(7 * time.Second)
	l.expect(nil, "Metadata")
	l.now = l.now.Add(2 * time.Second)
	l.expect(nil, login+" Metadata")
	l.expect(nil, "Metadata")
	l.now = l.now.Add(time.Minute)
	rejections.Store(1)
	l.expect(nil, login+" ApiVersions "+login+" Metadata")
	if mechanism.rejections != 2 {
		t.Errorf("the mechanism heard of %d refusals", mechanism.rejections)
	}
}

type renewer struct {
	sasl.Mechanism
	rejections int
}

func (*renewer) Expect([]string)  {}
func (r *renewer) Refused(string) { r.rejections++ }

func TestTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil) // only for its certificate
	defer web.Close()
	roots := web.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	address := scripted.Serve(t, tls.NewListener(scripted.Listen(t), web.TLS.Clone()), scripted.Usual)
	try := func(config func(string) *tls.Config) error {
		conn := (&Dialer{Clock: time.Now, TLS: config}).NewConn(address, time.Minute)
		defer conn.Close()
		_, err := conn.Request(t.Context(), kmsg.NewPtrMetadataRequest())
		return err
	}
	if err := try(func(host string) *tls.Config { return &tls.Config{ServerName: host, RootCAs: roots} }); err != nil {
		t.Error(err)
	}
	err := try(func(host string) *tls.Config { return &tls.Config{ServerName: host} })
	if !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("with an unknown authority: %v", err)
	}
	if err := try(nil); err == nil || !strings.Contains(err.Error(), "security protocol") {
		t.Errorf("without TLS: %v", err)
	}
}

func TestBorrowedRecordsLastUntilTheNextBorrow(t *testing.T) {
	records := func(n int32) string { return strings.Repeat(string('a'+n%26), int(n)) }
	script := func(req kmsg.Request) kmsg.Response {
		if r, ok := req.(*kmsg.FetchRequest); ok {
			return &kmsg.FetchResponse{Version: r.Version, Topics: []kmsg.FetchResponseTopic{
				{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: []byte(records(r.MaxBytes))}}}}}
		}
		return req.ResponseKind()
	}
	one, other := newLink(t, Dialer{}, script), newLink(t, Dialer{}, script)
	for _, size := range []int32{10, 100_000, 5000, 1} {
		resp, err := one.Borrow(t.Context(), &kmsg.FetchRequest{Version: 11, MaxBytes: size})
		_, otherErr := other.Borrow(t.Context(), &kmsg.FetchRequest{Version: 11, MaxBytes: size + 1})
		if err = errors.Join(err, otherErr); err != nil ||
			string(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches) != records(size) {
			t.Errorf("%d bytes have changed (%v)", size, err)
		}
	}
}

package server

import "time"

// Metrics receives events from the goroutines of connections. Its methods must be quick. Keys are API keys.
type Metrics interface {
	ConnectionOpened(listener string)
	ConnectionClosed(listener string, why CloseReason)
	// ConnectionRefused counts a connection that was rejected because of a limit.
	ConnectionRefused(listener string)
	// ConnectionDelayed counts a connection that was delayed by a creation rate limit.
	ConnectionDelayed(listener string, wait time.Duration)
	// RequestReceived counts a request with a supported key and version. frameBytes includes the 4-byte size prefix.
	RequestReceived(key, version int16, frameBytes int)
	// RequestQueued counts the time that a request or a TLS handshake waited for memory or for its turn.
	RequestQueued(wait time.Duration)
	// ResponseSent counts a written frame.
	ResponseSent(key int16, frameBytes int64, t Timing)
	HandlerPanic(key int16)
}

// Timing breaks down the time from the arrival of a request to the last byte of its response.
type Timing struct {
	Admission time.Duration // waiting for CPU time
	Local     time.Duration // running in the handler
	Waited    time.Duration // waiting for records, replicas or group members
	Queued    time.Duration // waiting for earlier responses on the connection
	Sending   time.Duration
	Throttle  time.Duration // the pause that follows the response
}

type noMetrics struct{}

func (noMetrics) ConnectionOpened(string)                 {}
func (noMetrics) ConnectionClosed(string, CloseReason)    {}
func (noMetrics) ConnectionRefused(string)                {}
func (noMetrics) ConnectionDelayed(string, time.Duration) {}
func (noMetrics) RequestReceived(int16, int16, int)       {}
func (noMetrics) ResponseSent(int16, int64, Timing)       {}
func (noMetrics) RequestQueued(time.Duration)             {}
func (noMetrics) HandlerPanic(int16)                      {}

// CloseReason says why a connection ended.
type CloseReason uint8

// The close reasons. The first four occur in normal operation.
const (
	ClientClosed       CloseReason = iota // the client closed it between frames
	IdleTimeout                           // nothing was received for too long
	ServerClosed                          // the server stopped
	SurplusConnection                     // there were too many connections
	TruncatedFrame                        // the client closed it inside a frame
	StalledFrame                          // the client stopped sending inside a frame
	OversizedFrame                        // a size above the limit, or negative
	BadFrame                              // a header or body that does not follow its schema
	UnsupportedVersion                    // a key and version that are not served
	NotAuthenticated                      // a request arrived before authentication
	HandlerClosed                         // the handler asked for it
	HandlerPanicked                       // the handler panicked
	ShortFile                             // a file range could not be read to its end
	WriteTimeout                          // the client did not read its responses
	WriteFailed                           // writing failed otherwise
	ReadFailed                            // reading failed otherwise
	HandshakeFailed                       // the TLS handshake failed
	LoginTimeout                          // the TLS handshake and authentication took too long
	LoginFailed                           // authentication failed
	SessionExpired                        // the client did not authenticate again in time
	AccessRevoked                         // the credential or the listener was removed
	reasons                               // the number of reasons
)

var reasonNames = [reasons]string{
	"client closed", "idle timeout", "server closed", "too many connections", "truncated frame", "stalled frame",
	"oversized frame", "bad frame", "unsupported version", "not authenticated", "closed by handler", "handler panicked",
	"short file", "write timeout", "write failed", "read failed", "handshake failed", "login timeout", "login failed",
	"session expired", "access revoked",
}

// String returns the reason in words.
func (r CloseReason) String() string {
	if r >= reasons {
		return "unknown"
	}
	return reasonNames[r]
}

// ordinary reports whether the reason is not worth a log line. Authentication failures go to [SASLOptions.Report]
// instead.
func (r CloseReason) ordinary() bool { return r <= SurplusConnection || r == LoginFailed }

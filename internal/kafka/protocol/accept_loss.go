package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/wire"
)

// KeyAcceptLoss is the API that gives up offsets of which no replica has an intact copy.
const KeyAcceptLoss = 10003

var acceptLossAPI = api{key: KeyAcceptLoss, broker: true}

// AcceptLossSoftware is the client software name to which a broker advertises [KeyAcceptLoss].
const AcceptLossSoftware = "tidemark-accept-loss"

// LossStep says what an [AcceptLossRequest] is for.
type LossStep int8

// A client sends the first two steps to the leader, with a selfheal.LossConsent, and gets a selfheal.LossReport.
const (
	LossPreview LossStep = iota
	LossApply
	LossDescribe // the leader asks another replica for its replica.Extent
)

// AcceptLossRequest implements kmsg.Request. The request and its response are flexible.
type AcceptLossRequest struct {
	Version   int16
	TimeoutMs int32
	Topic     string
	Partition int32
	Step      LossStep
	Body      []byte // JSON
}

// AcceptLossResponse is the response to an [AcceptLossRequest]. It implements kmsg.Response.
type AcceptLossResponse struct {
	Version      int16
	ErrorCode    int16 // POLICY_VIOLATION if the broker refuses to accept the loss
	ErrorMessage string
	Body         []byte // JSON; may accompany an error
}

// Key returns [KeyAcceptLoss].
func (*AcceptLossRequest) Key() int16 { return KeyAcceptLoss }

// MaxVersion returns the highest version.
func (*AcceptLossRequest) MaxVersion() int16 { return acceptLossAPI.max }

// SetVersion sets the version.
func (q *AcceptLossRequest) SetVersion(v int16) { q.Version = v }

// GetVersion returns the version.
func (q *AcceptLossRequest) GetVersion() int16 { return q.Version }

// IsFlexible is true for all versions.
func (*AcceptLossRequest) IsFlexible() bool { return true }

// Timeout implements kmsg.TimeoutRequest, so that a client waits long enough for the response.
func (q *AcceptLossRequest) Timeout() int32 { return q.TimeoutMs }

// SetTimeout implements kmsg.TimeoutRequest.
func (q *AcceptLossRequest) SetTimeout(ms int32) { q.TimeoutMs = ms }

// ResponseKind returns an empty response of the same version.
func (q *AcceptLossRequest) ResponseKind() kmsg.Response {
	return &AcceptLossResponse{Version: q.Version}
}

// AppendTo appends the encoded body.
func (q *AcceptLossRequest) AppendTo(dst []byte) []byte {
	dst = wire.AppendCompactString(wire.AppendInt32(dst, q.TimeoutMs), q.Topic)
	dst = wire.AppendInt8(wire.AppendInt32(dst, q.Partition), int8(q.Step))
	return wire.AppendTags(wire.AppendCompactBytes(dst, q.Body))
}

// ReadFrom decodes a body, which Body then aliases. The error is a *MalformedError.
func (q *AcceptLossRequest) ReadFrom(body []byte) error {
	r := newReader(body, true)
	*q = AcceptLossRequest{Version: q.Version, TimeoutMs: r.Int32(), Topic: string(r.string()), Partition: r.Int32(),
		Step: LossStep(r.Int8()), Body: r.nullableBytes()}
	r.tags(nil)
	return r.malformed(KeyAcceptLoss, q.Version)
}

// Key returns [KeyAcceptLoss].
func (*AcceptLossResponse) Key() int16 { return KeyAcceptLoss }

// MaxVersion returns the highest version.
func (*AcceptLossResponse) MaxVersion() int16 { return acceptLossAPI.max }

// SetVersion sets the version.
func (p *AcceptLossResponse) SetVersion(v int16) { p.Version = v }

// GetVersion returns the version.
func (p *AcceptLossResponse) GetVersion() int16 { return p.Version }

// IsFlexible is true for all versions.
func (*AcceptLossResponse) IsFlexible() bool { return true }

// RequestKind returns an empty request of the same version.
func (p *AcceptLossResponse) RequestKind() kmsg.Request {
	return &AcceptLossRequest{Version: p.Version}
}

// AppendTo appends the encoded body.
func (p *AcceptLossResponse) AppendTo(dst []byte) []byte {
	dst = wire.AppendCompactString(wire.AppendInt16(dst, p.ErrorCode), p.ErrorMessage)
	return wire.AppendTags(wire.AppendCompactBytes(dst, p.Body))
}

// ReadFrom decodes a body, which Body then aliases. The error is a *MalformedError.
func (p *AcceptLossResponse) ReadFrom(body []byte) error {
	r := newReader(body, true)
	p.ErrorCode, p.ErrorMessage, p.Body = r.Int16(), string(r.string()), r.nullableBytes()
	r.tags(nil)
	return r.malformed(KeyAcceptLoss, p.Version)
}

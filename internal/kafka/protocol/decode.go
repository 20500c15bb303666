package protocol

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// decodeSlack is the memory that decoding may allocate even for the smallest body.
const decodeSlack = 8 << 20

// DecodeBound returns the memory limit, in bytes, for decoding a body of n bytes. A request that exceeds it is treated
// as malformed, because that takes hundreds of thousands of nearly empty elements.
func DecodeBound(n int) int64 { return 2*int64(n) + decodeSlack }

// maxEntries limits the total number of array elements in a request, because a 4-byte partition entry produces about
// 100 bytes of response. An element's error message or record can also repeat the name of its topic or group, so the
// element counts once more for every nameBytesPerEntry bytes of that name.
const (
	maxEntries        = 250_000
	nameBytesPerEntry = 128
)

var errTooManyEntries = fmt.Errorf("the lists have more than %d entries, of which those under long names count "+
	"several times: split the request", maxEntries)

// DecodeRequest decodes the body of a request other than Produce and Fetch. Strings are copies, byte fields alias the
// body. It allocates at most [DecodeBound] of the body. Bytes that follow the end of the message are ignored, as Kafka
// does. The error is a *MalformedError.
func DecodeRequest(h RequestHeader, body []byte) (kmsg.Request, error) {
	switch h.Key {
	case KeyVoter:
		req := &VoterRequest{Version: h.Version}
		return req, req.ReadFrom(body)
	case KeyFindRanges:
		req := &FindRangesRequest{Version: h.Version}
		return req, req.ReadFrom(body)
	case KeyAcceptLoss:
		req := &AcceptLossRequest{Version: h.Version}
		return req, req.ReadFrom(body)
	case KeyNodeRPC:
		req := &NodeRPCRequest{Version: h.Version}
		return req, req.ReadFrom(body)
	}
	req := kmsg.RequestForKey(h.Key)
	s, ok := schemas()[h.Key]
	if req == nil || !ok {
		return nil, &MalformedError{Key: h.Key, Version: h.Version, Err: errUnknownKey}
	}
	w := walker{
		reader:  newReader(body, h.Version >= s.flexible),
		version: h.Version, bound: DecodeBound(len(body)),
	}
	w.walk(s.fields)
	if err := w.malformed(h.Key, h.Version); err != nil {
		return nil, err
	}
	req.SetVersion(h.Version)
	if err := req.ReadFrom(body); err != nil {
		return nil, &MalformedError{Key: h.Key, Version: h.Version, Err: err}
	}
	return req, nil
}

package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// decodeSlack is the memory that decoding may allocate even for the smallest body.
const decodeSlack = 8 << 20

// DecodeBound returns the most memory, in bytes, that the decoded form of a body of n bytes may take. A request that
// would take more is malformed, because it would need some hundred thousand nearly empty elements.
func DecodeBound(n int) int64 { return 2*int64(n) + decodeSlack }

// DecodeRequest decodes the body of a request outside of the path of records. Strings are copies, byte fields alias
// the body. It allocates at most [DecodeBound] of the body. Bytes that follow the end of the message are ignored, as
// Kafka does. Errors: *MalformedError.
func DecodeRequest(h RequestHeader, body []byte) (kmsg.Request, error) {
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

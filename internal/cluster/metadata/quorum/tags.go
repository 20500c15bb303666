package quorum

import "github.com/twmb/franz-go/pkg/kmsg"

// shortSessionTag is a Tidemark-specific tagged field of BrokerHeartbeat. It offers a short session in the request, and
// grants it in the response.
const shortSessionTag = 10100

// SetShortSession tags a heartbeat or its response, if short is true.
func SetShortSession(tags *kmsg.Tags, short bool) {
	if short {
		tags.Set(shortSessionTag, nil)
	}
}

// HasShortSession reports whether a heartbeat offers a short session, or its response grants one.
func HasShortSession(tags *kmsg.Tags) bool { return hasTag(tags, shortSessionTag) }

func hasTag(tags *kmsg.Tags, wanted uint32) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == wanted })
	return found
}

package server

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/simnet"
)

func TestWhichRequestsOverlap(t *testing.T) {
	for _, c := range []struct {
		first, second kmsg.Key
		serial        bool
		handled       int
	}{
		{kmsg.Produce, kmsg.Produce, false, 2},
		{kmsg.Produce, kmsg.Produce, true, 1},
		{kmsg.Produce, kmsg.EndTxn, false, 1},
		{kmsg.OffsetCommit, kmsg.OffsetFetch, false, 1},
		{kmsg.Fetch, kmsg.Produce, false, 2},
		{kmsg.Fetch, kmsg.ListOffsets, false, 1},
		{kmsg.Fetch, kmsg.Metadata, false, 1},
	} {
		simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
			replies := make(chan func(protocol.Response), 2)
			s := startOn(t, nw.Client(), func(_ context.Context, r *protocol.Request, reply func(protocol.Response)) {
				r.Serial = c.serial
				replies <- reply
			}, nil)
			client := s.dial(t)
			client.send(append(requestOf(int16(c.first), 1, 1), requestOf(int16(c.second), 1, 2)...))
			if time.Sleep(time.Second); len(replies) != c.handled {
				t.Errorf("%+v: %d requests were handled before the first response", c, len(replies))
			}
			for range 2 {
				(<-replies)(protocol.Response{})
				client.receive()
			}
		})
	}
}

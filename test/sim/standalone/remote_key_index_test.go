//go:build synctests

package standalone

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tierednode"
)

func TestKeyIndexIsUploadedSearchedAndDeleted(t *testing.T) {
	withStore(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Node.Settings["tidemark.key.index.topics"] = tierednode.Topic
		f.Start()
		f.Create()
		f.Write(10)
		batch := ledger.Batch{ProducerID: 1, Records: []ledger.Record{{Timestamp: 1, Key: []byte("rare")}}}
		must.Succeed(t, must.Value(f.Produce(tierednode.Topic, 0, must.Value(batch.Encode()))).Err())
		const offset = 30
		f.Write(10)
		f.AwaitCopies()

		versions := kversion.Stable()
		versions.SetMaxKeyVersion(protocol.KeyFindRanges, 0)
		client := ledger.Dial(t, f.Node.Addr, kgo.Dialer(f.Node.Network.DialContext), kgo.MaxVersions(versions),
			kgo.SoftwareNameAndVersion(protocol.SearchSoftware, "1"))
		end := f.LocalBases()[0]
		got := ledger.Ask[*protocol.FindRangesResponse](t, client, &protocol.FindRangesRequest{Latest: math.MaxInt64,
			Keys:       [][]byte{[]byte("rare")},
			Partitions: []protocol.FindRangesPartition{{Topic: tierednode.Topic, CurrentLeaderEpoch: -1, ToOffset: end}},
		}).Partitions[0]
		if len(got.Ranges) != 1 || got.Ranges[0].From > offset || got.Ranges[0].To <= offset || got.NextOffset != end ||
			got.KeyIndexes < 4 || got.WithoutKeyIndex > 0 {
			t.Errorf("got %+v", got)
		}

		f.DeleteTopic(t, tierednode.Topic)
		f.AwaitEmptyStore()
	})
}

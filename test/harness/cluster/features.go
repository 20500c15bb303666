package cluster

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FeatureLevels holds levels of features by name. A feature that is off has no finalized one.
type FeatureLevels struct{ Finalized, Highest map[string]int16 }

// FeatureLevels returns the cluster's levels as a broker knows them, and the highest ones that the broker supports.
func (n *Node) FeatureLevels(t testing.TB) FeatureLevels {
	t.Helper()
	l := FeatureLevels{map[string]int16{}, map[string]int16{}}
	Retry(t, "the features of "+n.String(), func(ctx context.Context) error {
		req := kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
		resp, err := req.RequestWith(ctx, n.Conn)
		if err != nil {
			return err
		}
		for _, f := range resp.FinalizedFeatures {
			if f.MaxVersionLevel > 0 {
				l.Finalized[f.Name] = f.MaxVersionLevel
			}
		}
		for _, f := range resp.SupportedFeatures {
			l.Highest[f.Name] = f.MaxVersion
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return l
}

// Level returns the finalized level of a feature, as a broker knows it.
func (n *Node) Level(t testing.TB, feature string) int16 {
	return n.FeatureLevels(t).Finalized[feature]
}

// Level is [Node.Level] of the first live broker.
func (c *Cluster) Level(t testing.TB, feature string) int16 {
	return c.LiveBrokers()[0].Level(t, feature)
}

// WantLevels waits until all brokers show these finalized levels, and no others.
func (c *Cluster) WantLevels(t *testing.T, want map[string]int16) {
	t.Helper()
	for _, n := range c.LiveBrokers() {
		Retry(t, "the levels on "+n.String(), func(context.Context) error {
			if got := n.FeatureLevels(t).Finalized; !maps.Equal(got, want) {
				return fmt.Errorf("they are %v, want %v", got, want)
			}
			return nil
		})
	}
}

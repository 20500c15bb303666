package budget

import (
	"testing"

	"tidemark/internal/config"
	"tidemark/test/harness/must"
)

func TestMemoryLimitLowersOnlyTheDefaultOfSeries(t *testing.T) {
	static := must.Value(config.NewNode(map[string]string{"node.id": "1", "process.roles": "broker,controller",
		"controller.listener.names": "C", "listeners": "PLAINTEXT://:9092,C://:9093",
		"controller.quorum.voters": "1@localhost:9093"}))
	set, _ := static.WithDynamic(map[string]string{config.MaxSeriesKey: "200000"}, nil)
	for limit, want := range map[int64]int{64 << 20: 10_000, 256 << 20: 16_384, 2 << 30: 100_000, NoLimit: 100_000} {
		if got := MaxSeries(static, limit); got != want {
			t.Errorf("with %d bytes, the default is %d, want %d", limit, got, want)
		}
		if got := MaxSeries(set, limit); got != 200_000 {
			t.Errorf("with %d bytes, the config gives %d", limit, got)
		}
	}
}

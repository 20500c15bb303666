//go:build synctests

package standalone

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/network"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

const (
	firstSegment = "/data/t-0/00000000000000000000.log"
	neverSync    = "9223372036854775807"
)

// singleNode is a node with the topic "t", and no config but its id, its addresses and the given settings.
type singleNode struct {
	*node.Node
	t *testing.T
}

func withSingleNode(t *testing.T, settings map[string]string, test func(singleNode)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := singleNode{node.Simulated(t, nw.Host("node"), settings), t}
		n.Standalone, n.SyncsByDefault = true, true
		n.Addr = netip.AddrPortFrom(n.Host.IP, node.BrokerPort).String() // the tools would ask the real resolver for a name
		n.Settings["advertised.listeners"] = "PLAINTEXT://" + n.Addr
		n.Start(t)
		n.admin().CreateTopic(t, "t", 1)
		test(n)
	})
}

func (n singleNode) admin() *ledger.Client {
	return ledger.Dial(n.t, n.Addr, kgo.Dialer(network.Dialer(n.Network, time.Minute)))
}

// write sends each record in a batch of its own, which fills several sectors.
func (n singleNode) write(records int, options ...kgo.Opt) {
	client := n.Client(n.t, append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	defer client.Close()
	for range records {
		r := &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("v"), 2000)}
		must.Succeed(n.t, client.ProduceSync(n.t.Context(), r).FirstErr())
	}
}

// cutPower loses everything that is not synced.
func (n singleNode) cutPower() {
	disk := n.FS.(*vfs.Mem).CrashClone(rand.New(rand.NewPCG(1, 1)), 0)
	disk.SetClock(time.Now)
	n.Kill(n.t)
	n.FS = disk
}

func (n singleNode) wantEnd(want int64) {
	n.t.Helper()
	if got := n.admin().EndOffset(n.t, "t", 0); got != want {
		n.t.Fatalf("the log ends at %d, want %d", got, want)
	}
}

// crashWithZeroedSector makes the third batch look like a write that has not reached the disk.
func (n singleNode) crashWithZeroedSector() {
	time.Sleep(11 * time.Second) // the high watermark is checkpointed, but the recovery point is not
	n.Kill(n.t)
	f := must.Value(n.FS.OpenFile(firstSegment, os.O_RDWR, 0))
	defer f.Close()
	must.Value(f.WriteAt(make([]byte, 512), 10*512))
}

func TestPowerCutWithDefaults(t *testing.T) {
	withSingleNode(t, nil, func(n singleNode) {
		n.AwaitLog(n.t, "for_bulk_loads")
		n.write(50)
		n.write(50, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 70, -1)
		must.Succeed(n.t, kadm.NewClient(n.Client(n.t)).CommitAllOffsets(n.t.Context(), "g", offsets))
		n.cutPower()
		n.Start(n.t)
		n.wantEnd(100)
		committed, _ := must.Value(kadm.NewClient(n.Client(n.t)).FetchOffsets(n.t.Context(), "g")).Lookup("t", 0)
		if committed.At != 70 {
			n.t.Errorf("the committed offset is %d", committed.At)
		}
	})
}

// Each config replaces the default, and works without any other. The records of the last interval are lost.
func TestFlushIntervalReplacesTheDefault(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		static   map[string]string
		resource kmsg.ConfigResourceType
		name     string
		dynamic  string
	}{
		"static":    {static: map[string]string{"log.flush.interval.ms": "1000"}},
		"scheduler": {static: map[string]string{"log.flush.scheduler.interval.ms": "1000"}},
		"dynamic":   {resource: kmsg.ConfigResourceTypeBroker, dynamic: "log.flush.interval.ms"},
		"topic":     {resource: kmsg.ConfigResourceTypeTopic, name: "t", dynamic: "flush.ms"},
	} {
		t.Run(name, func(t *testing.T) {
			withSingleNode(t, c.static, func(n singleNode) {
				if c.dynamic != "" {
					must.Succeed(n.t, n.admin().SetConfigs(n.t, c.resource, c.name, c.dynamic, "1000"))
				}
				n.write(5)
				time.Sleep(1100 * time.Millisecond)
				n.write(5)
				n.cutPower()
				n.Start(n.t)
				n.wantEnd(5)
			})
		})
	}
}

// A zeroed sector is a torn write if the records were not synced, and corruption if they were.
func TestRecoveryIgnoresTodaysFlushConfig(t *testing.T) {
	const key = "log.flush.interval.messages"
	wantTruncated := func(n singleNode) {
		n.Start(n.t)
		n.wantEnd(2)
		if code := n.admin().FetchOne(n.t, "t", 0, 0, 1<<20, 0).ErrorCode; code != 0 {
			n.t.Errorf("a fetch gets %v", kerr.ErrorForCode(code))
		}
	}
	t.Parallel()
	t.Run("synced only after the crash", func(t *testing.T) {
		withSingleNode(t, map[string]string{key: neverSync}, func(n singleNode) {
			n.write(5)
			n.crashWithZeroedSector()
			delete(n.Settings, key)
			wantTruncated(n)
		})
	})
	t.Run("synced only before the crash", func(t *testing.T) {
		withSingleNode(t, nil, func(n singleNode) {
			n.write(5)
			n.crashWithZeroedSector()
			n.Settings[key] = neverSync
			n.Start(n.t)
			n.wantEnd(5)
		})
	})
	t.Run("synced before and after a run of another program", func(t *testing.T) {
		withSingleNode(t, nil, func(n singleNode) {
			time.Sleep(6 * time.Second)
			n.Kill(n.t)
			list := must.Value(vfs.ReadFile(n.FS, "/data/"+layout.SyncedLogsFile))
			n.Settings[key] = neverSync
			n.Start(n.t)
			n.write(5)
			n.crashWithZeroedSector()
			must.Succeed(n.t, vfs.WriteFileAtomic(n.FS, "/data/"+layout.SyncedLogsFile, list)) // Kafka does not change it
			delete(n.Settings, key)
			wantTruncated(n)
		})
	})
	t.Run("not synced for a while", func(t *testing.T) {
		withSingleNode(t, nil, func(n singleNode) {
			n.write(2)
			time.Sleep(6 * time.Second)
			must.Succeed(n.t, n.admin().SetConfigs(n.t, kmsg.ConfigResourceTypeTopic, "t", "flush.messages", neverSync))
			n.write(3)
			n.crashWithZeroedSector()
			wantTruncated(n)
		})
	})
}

// The first power loss leaves a high watermark checkpoint beyond the end of the log. With the default config, that
// would prove a loss of synced records.
func TestPowerLossRightAfterTheNodeBeginsToSync(t *testing.T) {
	const key = "log.flush.interval.messages"
	withSingleNode(t, map[string]string{key: neverSync}, func(n singleNode) {
		n.write(5)
		time.Sleep(6 * time.Second)
		n.cutPower()
		delete(n.Settings, key)
		n.Start(n.t)
		time.Sleep(time.Second) // less than the interval of the high watermark checkpoint
		if list := must.Value(vfs.ReadFile(n.FS, "/data/"+layout.SyncedLogsFile)); !bytes.Contains(list, []byte(`"t"`)) {
			n.t.Fatalf("the synced logs are %s", list)
		}
		n.cutPower()
		n.Start(n.t)
		n.wantEnd(0)
	})
}

func TestDeletedTopicIsKept(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings map[string]string
		kept     time.Duration
	}{
		"default":      {nil, 6 * time.Hour},
		"delete delay": {map[string]string{"log.segment.delete.delay.ms": "600000"}, 10 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withSingleNode(t, c.settings, func(n singleNode) {
				wantKept := func(want bool) {
					kept := false
					for _, e := range must.Value(n.FS.ReadDir("/data")) {
						kept = kept || strings.HasSuffix(e.Name(), "-delete")
					}
					if kept != want {
						n.t.Fatalf("the topic is kept: %t", kept)
					}
				}
				n.write(1)
				n.admin().DeleteTopic(n.t, "t")
				time.Sleep(c.kept / 2)
				n.Restart(n.t) // does not prolong the time
				time.Sleep(c.kept/2 - time.Minute)
				wantKept(true)
				time.Sleep(2 * time.Minute)
				wantKept(false)
			})
		})
	}
}

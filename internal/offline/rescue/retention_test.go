package rescue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// at runs a tool at another time.
func at(now time.Time, run tool) tool {
	return func(d disk, o Options) (*Summary, error) {
		o.Clock = func() time.Time { return now }
		return run(d, o)
	}
}

func (d disk) configsOf(t *testing.T, topic string) map[string]string {
	image, err := metalog.ReadImage(d.fs, d.dirs[0])
	check(t, err)
	return topicConfigs(image, topic)
}

// retentionStarts returns the times from which the retention of each offset and of each empty classic group counts.
func (d disk) retentionStarts(t *testing.T) (all []int64) {
	runner, latest, empty := planRunner{Options: d.options(t), ctx: t.Context()}, latestCommits{}, emptyGroups{}
	replay := replayCommits(map[int64][]offsetCommit{}, latest.put)
	check(t, runner.eachRecord(d.dirOf(t, kafka.OffsetsTopic), func(h record.Header, r *record.Record) {
		replay(h, r)
		empty.visit(h, r)
	}))
	for _, c := range latest {
		if c.offset != nil {
			all = append(all, c.offset.CommitMs)
		}
	}
	for _, g := range empty {
		all = append(all, g.CurrentStateMs)
	}
	return all
}

func TestRecordsAndOffsetsSurviveALateRestore(t *testing.T) {
	source := newDisk()
	source.serve(t, startTidemark, func(c *client) {
		c.create("orders", 1)
		c.create("other", 1, "retention.ms", "31536000000")
		c.commit("audit", "orders", 0, c.produce("orders", 0, "ann"))
		c.commit("billing", "other", 0, c.produce("other", 0, "bob")) // keeps the group when orders is deleted
		member, err := kgo.NewClient(kgo.SeedBrokers(c.OptValue(kgo.SeedBrokers).([]string)...),
			kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(10*time.Millisecond))
		check(t, err)
		check(t, member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...))
		member.Close()
	})
	now := time.Now().Add(30 * 24 * time.Hour)
	for name, restore := range map[string]func(d disk) disk{
		"backup": func(d disk) disk {
			b := d.backUp(t)
			d.warns(t, at(now, fromBackup(b)), "retention-off")
			return d.copiedTo(b.To)
		},
		"as-of": func(d disk) disk {
			d.warns(t, at(now, asOf(AsOfOptions{TimeMs: mark(), To: "/copy"})), "retention-off")
			return d.copiedTo("/copy")
		},
		"undelete": func(d disk) disk {
			d.serve(t, startTidemark, func(c *client) { c.delete("orders") })
			d.warns(t, at(now, undelete(UndeleteOptions{})), "retention-off")
			return d
		},
	} {
		d := restore(source.clone())
		same(t, name+": retention", "-1 31536000000",
			d.configsOf(t, "orders")["retention.ms"]+" "+d.configsOf(t, "other")["retention.ms"])
		renewed := slices.DeleteFunc(d.retentionStarts(t), func(ms int64) bool { return ms != now.UnixMilli() })
		same(t, name+": new times", map[bool]int{false: 4, true: 3}[name == "undelete"], len(renewed))
		same(t, name+": offset", "1", d.view(t)["orders 0 billing"])
	}
}

func TestClusterRestoreRefusesAShorterDefaultOfOneNode(t *testing.T) {
	d := newDisk()
	d.fillOrders(t)
	b := d.backUp(t)
	b.Brokers[2] = ""
	withShortDefault := func(d disk, o Options) (_ *Summary, err error) {
		o.Settings, err = target.NewSettings(d.fs, map[string]string{"log.retention.hours": "1"}, nil)
		check(t, err)
		return fromBackup(b)(d, o)
	}
	d.refuses(t, withShortDefault, "restore every node with --set retention.ms=-1")
	delete(b.Brokers, 2)
	d.warns(t, at(time.Now().Add(time.Hour), withShortDefault), "retention-off")
}

func TestDeletedRecordsStayDeleted(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) {
		c.create("orders", 1)
		c.produce("orders", 0, "eve", "eve", "eve", "ann")
		c.trim("orders")
		c.delete("orders")
	})
	deleted := d.partitionDirs(t, func(f *partitionDir) bool { return f.Topic == "orders" })[0]
	visible := func(v view) []bool {
		return []bool{v[fmt.Sprint("orders 0 @", trimmedStart-1)] != "", v[fmt.Sprint("orders 0 @", trimmedStart)] != ""}
	}
	// Either file suffices. Kafka writes no marker.
	for _, remove := range []string{layout.LeaderEpochFile, layout.StartMarkerName(trimmedStart)} {
		d := d.clone()
		check(t, d.fs.Remove(deleted.file(remove)))
		disk{d.fs, []string{deleted.path}, d.node}.serve(t, startReadOnly, func(c *client) {
			v := view{}
			check(t, c.readTopics(v, "orders"))
			same(t, "served records", []bool{false, true}, visible(v))
		})
		d.apply(t, undelete(UndeleteOptions{}))
		same(t, "restored records", []bool{false, true}, visible(d.view(t)))
		for name := range d.sums(t) {
			same(t, name+" is a marker", false, strings.Contains(name, "log-start."))
		}
	}
}

func TestSkippedCorruptionMakesTheResultIncomplete(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) {
		c.create("orders", 1)
		c.commit("audit", "orders", 0, c.produce("orders", 0, "ann"))
		c.commit("billing", "orders", 0, 1)
		c.delete("orders")
	})
	name := d.dirOf(t, kafka.OffsetsTopic).file("00000000000000000000.log")
	data, err := vfs.ReadFile(d.fs, name)
	check(t, err)
	data[record.HeaderSize+5] ^= 1
	d.write(t, name, string(data))
	summary, err := undelete(UndeleteOptions{})(d, d.options(t))
	check(t, err)
	same(t, "left", 1, summary.Left)
}
